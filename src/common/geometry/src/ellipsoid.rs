//! Distances on the earth, and on other ellipsoids.

use std::f64::consts::PI;

use crate::geodesic::Geodesic;
use crate::shape::Shape;
use crate::sphere::Vector;

/// Longitude and latitude in degrees, as given by users.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Position {
    /// Degrees to the east.
    pub longitude: f64,
    /// Degrees to the north.
    pub latitude: f64,
}

impl Position {
    /// The point on the unit sphere.
    pub fn to_vector(self) -> Vector {
        // 180 and -180 are the same meridian, so always use the latter.
        let longitude = if self.longitude == 180.0 { -180.0 } else { self.longitude };
        Vector::from_degrees(longitude, self.latitude)
    }

    fn of_vector(point: Vector) -> Self {
        Self { longitude: point.longitude(), latitude: point.latitude() }
    }
}

/// An ellipsoid of revolution.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Ellipsoid {
    equator_radius: f64,
    flattening: f64,
}

impl Ellipsoid {
    /// The earth.
    pub const WGS84: Self = Self { equator_radius: 6_378_137.0, flattening: 1.0 / 298.257_223_563 };
    /// A sphere with a radius of one metre.
    pub const UNIT_SPHERE: Self = Self { equator_radius: 1.0, flattening: 0.0 };

    /// An ellipsoid with an equatorial radius in metres and a flattening of at least 0 and below 1.
    pub fn new(equator_radius: f64, flattening: f64) -> Self {
        Self { equator_radius, flattening }
    }

    /// The radius of the equator in metres.
    pub fn equator_radius(self) -> f64 {
        self.equator_radius
    }

    fn pole_radius(self) -> f64 {
        self.equator_radius * (1.0 - self.flattening)
    }

    /// The ratio of the greater radius to the smaller one.
    pub fn distortion(self) -> f64 {
        let (equator, pole) = (self.equator_radius, self.pole_radius());
        equator.max(pole) / equator.min(pole)
    }

    /// An angle that is at least as large as that between any two points at this distance. The
    /// ratio of distance to angle is lowest along the meridian at the equator. The radius of
    /// curvature there is the square of the polar radius divided by the equatorial radius.
    pub fn angle_at_least(self, distance: f64) -> f64 {
        let pole = self.pole_radius();
        distance * self.equator_radius / (pole * pole) * (1.0 + 1e-9) + 1e-12
    }

    /// A quarter of the circumference, along the shortest meridian.
    pub fn quarter(self) -> f64 {
        0.5 * PI * self.equator_radius.min(self.pole_radius())
    }

    /// The shortest distance from a point to a shape. The closest point of the shape is determined
    /// on the sphere.
    pub fn distance(self, point: Vector, shape: &Shape) -> f64 {
        let closest = shape.project(point);
        if closest == point {
            return 0.0;
        }
        let (from, to) = (Position::of_vector(point), Position::of_vector(closest));
        let geodesic = Geodesic::new(self.equator_radius, self.flattening);
        geodesic.distance((from.longitude, from.latitude), (to.longitude, to.latitude))
    }

    /// The corners of a regular polygon around a point. The first one is repeated at the end.
    pub fn circle(self, center: Position, radius: f64, corners: u32) -> Vec<Position> {
        let geodesic = Geodesic::new(self.equator_radius, self.flattening);
        let corner = |index: u32| {
            let azimuth = -180.0 + 360.0 / f64::from(corners) * f64::from(index);
            let (longitude, latitude) =
                geodesic.destination((center.longitude, center.latitude), azimuth, radius);
            Position { longitude, latitude }
        };
        let mut circle: Vec<Position> = (0..corners).map(corner).collect();
        circle.extend(circle.first().copied());
        circle
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(longitude: f64, latitude: f64) -> Vector {
        Position { longitude, latitude }.to_vector()
    }

    #[test]
    fn distances_equal_those_of_rethinkdb() {
        let cases = [
            (at(-122.0, 37.0), at(-123.0, 37.0), 89_011.262_538_353_32),
            (at(-122.0, 37.0), at(-122.0, 36.0), 110_968.304_439_954_94),
            (at(0.0, 0.0), at(180.0, 0.0), 20_003_931.458_625_45),
            (at(0.0, 0.0), at(0.0, 0.0), 0.0),
        ];
        for (from, to, expected) in cases {
            let distance = Ellipsoid::WGS84.distance(from, &Shape::Point(to));
            assert!((distance - expected).abs() < 1e-6, "{distance} {expected}");
        }
        let line = Shape::Line(vec![at(5.0, -1.0), at(4.0, 2.0)]);
        let distance = Ellipsoid::WGS84.distance(at(0.0, 0.0), &line);
        assert!((distance - 492_471.499_005_525_5).abs() < 1e-6, "{distance}");
    }

    #[test]
    fn circles_keep_their_distance() {
        let center = Position { longitude: 3.0, latitude: 4.0 };
        let circle = Ellipsoid::WGS84.circle(center, 1000.0, 8);
        assert_eq!(circle.len(), 9);
        assert_eq!(circle[0], circle[8]);
        let triangle = Ellipsoid::WGS84.circle(Position { longitude: 0.0, latitude: 0.0 }, 1.0, 3);
        let corner = Position { longitude: -7.779_638_566_553_426e-6, latitude: 4.521_847_385_251_896_5e-6 };
        assert_eq!(triangle[1], corner);
        for corner in circle {
            let distance = Ellipsoid::WGS84.distance(center.to_vector(), &Shape::Point(corner.to_vector()));
            assert!((distance - 1000.0).abs() < 1e-6);
        }
    }
}
