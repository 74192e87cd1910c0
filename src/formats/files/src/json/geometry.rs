//! Converting the geometry of GeoJSON features to that of ReQL.

use photondb_datum::pseudo::{GeometryKind, geometry};
use photondb_datum::{Datum, Text};

use crate::message::{Message, Occurrences, excerpt};

/// The field of a document for the altitudes of its geometry.
const ALTITUDE: &str = "altitude";
/// Edges that span more degrees of longitude get a note. At this length, a geodesic is up to 500 m
/// away from the line that is straight in longitude and latitude.
const EDGE_DEGREES_MAX: f64 = 2.0;
/// The ends of the names of WGS 84, the only reference system of ReQL and RFC 7946.
const WGS_84: [&str; 5] = ["CRS84", "CRS84H", ":4326", "/4326", ":4979"];

/// Converts features, and counts the geometries whose meaning changes.
#[derive(Default)]
pub struct Geometries {
    /// Kinds that ReQL does not support.
    foreign: Occurrences,
    /// Coordinates that are not degrees.
    out_of_range: Occurrences,
    /// Lines and rings with too few points, and rings that are not closed.
    malformed: Occurrences,
    long_edges: Occurrences,
    /// The first `crs` of a single feature.
    crs: Option<Datum>,
}

/// A longitude and a latitude.
type Position = [f64; 2];

impl Geometries {
    /// Converts the geometry of a feature to ReQL's type, if that can hold it. ReQL has no altitudes,
    /// so these move to a separate field with the same structure.
    pub fn convert(&mut self, feature: Datum, line: u64) -> Datum {
        let Datum::Object(mut object) = feature else { return feature };
        if self.crs.is_none() {
            self.crs = object.get("crs").filter(Datum::is_plain_object);
        }
        if let Some(plain) = object.get("geometry").filter(Datum::is_plain_object)
            && let Some((native, altitudes)) = self.native(&plain, line)
        {
            object = object.with("geometry".into(), native);
            if altitudes != Datum::Null && !object.contains_key(ALTITUDE) {
                object = object.with(ALTITUDE.into(), altitudes);
            }
        }
        Datum::Object(object)
    }

    /// The geometry in ReQL's type, and its altitudes.
    fn native(&mut self, plain: &Datum, line: u64) -> Option<(Datum, Datum)> {
        let name = || plain.get("type").as_ref().and_then(Datum::as_str).unwrap_or_default().to_owned();
        let Some((kind, places, altitudes)) = split(plain) else {
            self.foreign.add(line, name);
            return None;
        };
        let paths = match kind {
            GeometryKind::Point => vec![position(&places).into_iter().collect()],
            GeometryKind::LineString => vec![path(&places)],
            GeometryKind::Polygon => places.as_array()?.iter().map(|ring| path(&ring)).collect(),
        };
        if let Some([x, y]) = paths.iter().flatten().find(|[x, y]| x.abs() > 180.0 || y.abs() > 90.0) {
            self.out_of_range.add(line, || format!("{x}, {y}"));
            return None;
        }
        let is_complete = |path: &Vec<Position>| match kind {
            GeometryKind::Point => true,
            GeometryKind::LineString => path.len() >= 2,
            GeometryKind::Polygon => path.len() >= 4 && path.first() == path.last(),
        };
        if paths.is_empty() || !paths.iter().all(is_complete) {
            self.malformed.add(line, name);
            return None;
        }
        let mut edges = paths.iter().flat_map(|path| path.iter().zip(path.iter().skip(1)));
        if let Some(([x1, y1], [x2, y2])) = edges.find(|(from, to)| is_long(**from, **to)) {
            self.long_edges.add(line, || format!("{x1}, {y1} to {x2}, {y2}"));
        }
        Some((geometry(kind, places), altitudes))
    }

    /// The notes about the features so far. `crs` is that member of their collection.
    pub fn notes(&self, crs: Option<&Datum>) -> Vec<Message> {
        let other_system = crs.or(self.crs.as_ref()).map(crs_name).filter(|name| {
            let name = name.to_ascii_uppercase();
            !WGS_84.iter().any(|end| name.ends_with(end))
        });
        let notes = [
            other_system.map(|name| {
                Message::new(format!(
                    "`crs` is `{}`, but coordinates are read as longitude and latitude in WGS 84; convert the file to EPSG:4326",
                    excerpt(&name)
                ))
            }),
            self.out_of_range.note(
                "geometries beyond longitude 180 or latitude 90",
                "these are imported as plain objects; the file may use another `crs`, or put latitudes first",
            ),
            self.foreign
                .note("geometries that are imported as plain objects", "ReQL only has points, lines and polygons"),
            self.malformed
                .note("geometries with too few points or an open ring", "these are imported as plain objects"),
            self.long_edges.note(
                "geometries with long edges",
                "edges are straight on a map in GeoJSON, but the shortest path on the earth in ReQL; add points to keep their course",
            ),
        ];
        notes.into_iter().flatten().collect()
    }
}

/// The name of a reference system in a member `crs`, as GeoJSON defined it before RFC 7946.
fn crs_name(crs: &Datum) -> String {
    let property = |name: &str| crs.get("properties")?.get(name);
    let name = property("name").or_else(|| property("href"));
    match (name.as_ref().and_then(Datum::as_str), property("code").and_then(|code| code.as_number())) {
        (Some(name), _) => name.to_owned(),
        (None, Some(code)) => format!("EPSG:{code}"),
        (None, None) => "unknown".to_owned(),
    }
}

/// Whether the geodesic between two positions is far from the straight line on a map. Meridians and
/// the equator are both, unless the geodesic goes around the other side of the earth.
fn is_long([x1, y1]: Position, [x2, y2]: Position) -> bool {
    let degrees = (x2 - x1).abs();
    degrees >= 180.0 || degrees > EDGE_DEGREES_MAX && (y1 != 0.0 || y2 != 0.0)
}

fn position(place: &Datum) -> Option<Position> {
    let items = place.as_array()?;
    Some([items.get(0)?.as_number()?, items.get(1)?.as_number()?])
}

fn path(places: &Datum) -> Vec<Position> {
    places.as_array().into_iter().flatten().filter_map(|place| position(&place)).collect()
}

/// The kind, the coordinates and the altitudes of a geometry that ReQL supports.
fn split(plain: &Datum) -> Option<(GeometryKind, Datum, Datum)> {
    let object = plain.as_object()?;
    let kind = object.get("type")?;
    let (kind, depth) = [(GeometryKind::Point, 0), (GeometryKind::LineString, 1), (GeometryKind::Polygon, 2)]
        .into_iter()
        .find(|(known, _)| kind.as_str() == Some(known.name()))?;
    // A bounding box can be computed from the coordinates. Any other field would be lost.
    let is_known = |name: Text| matches!(name.as_str(), "type" | "coordinates" | "bbox");
    object.keys().all(is_known).then_some(())?;
    let (places, altitudes) = split_places(&object.get("coordinates")?, depth)?;
    Some((kind, places, altitudes))
}

/// Splits coordinates into points with longitude and latitude, and their altitudes in the same
/// structure, with null for missing ones. `depth` is the nesting of the arrays.
fn split_places(coordinates: &Datum, depth: usize) -> Option<(Datum, Datum)> {
    let items = coordinates.as_array()?;
    if depth == 0 {
        let are_numbers = items.iter().all(|item| item.as_number().is_some());
        return match (items.len(), are_numbers) {
            (2, true) => Some((coordinates.clone(), Datum::Null)),
            (3, true) => Some((Datum::array(items.iter().take(2)), items.get(2)?)),
            _ => None,
        };
    }
    let parts = items.iter().map(|item| split_places(&item, depth - 1)).collect::<Option<Vec<_>>>()?;
    let (places, altitudes): (Vec<Datum>, Vec<Datum>) = parts.into_iter().unzip();
    let has_altitudes = altitudes.iter().any(|altitude| *altitude != Datum::Null);
    Some((Datum::array(places), if has_altitudes { Datum::array(altitudes) } else { Datum::Null }))
}

#[cfg(test)]
mod tests {
    use photondb_datum::json::{ParseLimits, parse};

    use super::*;

    fn with_geometry(feature: Datum) -> (Datum, bool) {
        let mut geometries = Geometries::default();
        (geometries.convert(feature, 1), geometries.notes(None).is_empty())
    }

    #[test]
    fn altitudes_are_kept_in_a_field() {
        for (text, altitudes) in [
            ("{\"type\":\"Point\",\"coordinates\":[1,2,12]}", "12"),
            ("{\"type\":\"LineString\",\"coordinates\":[[0,0,5],[1,1]]}", "[5,null]"),
        ] {
            let feature =
                Datum::object([("geometry", parse(text.as_bytes(), ParseLimits::default()).expect("JSON"))]);
            let (document, _) = with_geometry(feature);
            let expected = parse(altitudes.as_bytes(), ParseLimits::default()).expect("JSON");
            assert_eq!(document.get(ALTITUDE), Some(expected), "{text}");
            assert!(document.get("geometry").is_some_and(|geometry| geometry.is_geometry()));
        }
    }

    #[test]
    fn geometries_are_converted_to_reql() {
        let converted = |geometry: &str| {
            let text = format!("{{\"type\":\"Feature\",\"geometry\":{geometry}}}");
            let (feature, is_native) =
                with_geometry(parse(text.as_bytes(), ParseLimits::default()).expect("JSON"));
            (feature.get("geometry").is_some_and(|geometry| geometry.is_geometry()), is_native)
        };
        for (text, expected) in [
            ("{\"type\":\"Point\",\"coordinates\":[10.7,59.9]}", (true, true)),
            ("{\"type\":\"LineString\",\"coordinates\":[[0,0],[1,1]]}", (true, true)),
            ("{\"type\":\"Polygon\",\"coordinates\":[[[0,0],[1,1],[1,0],[0,0]]]}", (true, true)),
            ("{\"type\":\"Point\",\"coordinates\":[10.7,59.9,12]}", (true, true)),
            ("{\"type\":\"MultiPoint\",\"coordinates\":[[10.7,59.9]]}", (false, false)),
            ("null", (false, true)),
        ] {
            assert_eq!(converted(text), expected, "{text}");
        }
    }
}
