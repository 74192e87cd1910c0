//! Cells: a quadtree on each of the six sides of a cube around the sphere.
//!
//! A cell has an id of 64 bits: three for the side, two for each level, a one, and zeros. The ids
//! of its descendants are therefore below and above its own.
//!
//! | bits | content |
//! |---|---|
//! | 3 | side of the cube, 0 to 5 |
//! | 2 × level | which quarter, from the largest to the smallest |
//! | 1 | one |
//! | the rest | zero |
//!
//! The sides are divided by planes through the centre of the sphere. The edges of cells are
//! therefore on great circles, and a cell is the intersection of four half-spaces.

use crate::sphere::{Vector, distance_to_edge};

/// Number of levels. The smallest cells are one centimetre wide.
pub(crate) const LEVEL_MAX: u32 = 30;

/// Tolerance for distances from a cell. It is much larger than the rounding errors of unit vectors,
/// and much smaller than the width of the smallest cell.
pub(crate) const LEEWAY: f64 = 1e-12;

/// Number of id bits below the side.
const PATH_BITS: u32 = 61;

/// The id of a cell.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct CellId(u64);

impl CellId {
    /// The six largest cells.
    pub(crate) fn sides() -> impl Iterator<Item = Self> {
        (0..6u64).map(|side| Self(side << PATH_BITS | 1 << (PATH_BITS - 1)))
    }

    /// The smallest cell that contains a point.
    pub(crate) fn of_point(point: Vector) -> Self {
        let (side, u, v) = side_of(point);
        let cells = f64::from(1u32 << LEVEL_MAX);
        let step = |x: f64| ((x + 1.0) * 0.5 * cells).clamp(0.0, cells - 1.0) as u64;
        let (i, j) = (step(from_plane(u)), step(from_plane(v)));
        let mut path = 0;
        for level in (0..LEVEL_MAX).rev() {
            path = path << 2 | (i >> level & 1) << 1 | (j >> level & 1);
        }
        Self(side << PATH_BITS | path << 1 | 1)
    }

    /// The lowest bit that is set.
    fn mark(self) -> u64 {
        self.0 & self.0.wrapping_neg()
    }

    pub(crate) fn level(self) -> u32 {
        LEVEL_MAX - self.0.trailing_zeros() / 2
    }

    /// The four quarters of a cell, which must not be one of the smallest.
    pub(crate) fn quarters(self) -> impl Iterator<Item = Self> {
        let mark = self.mark();
        let first = self.0 - mark + (mark >> 2);
        (0..4u64).map(move |quarter| Self(first + quarter * (mark >> 1)))
    }

    /// The cells that contain this one, smallest first.
    pub(crate) fn ancestors(self) -> impl Iterator<Item = Self> {
        std::iter::successors(Some(self), |cell| cell.parent()).skip(1)
    }

    fn parent(self) -> Option<Self> {
        let mark = self.mark() << 2;
        (self.level() > 0).then_some(Self((self.0 & mark.wrapping_neg()) | mark))
    }

    /// The lowest and the highest id of this cell and its descendants.
    pub(crate) fn family(self) -> (u64, u64) {
        let mark = self.mark();
        (self.0 - (mark - 1), self.0 + (mark - 1))
    }

    /// The id as a number.
    pub fn number(self) -> u64 {
        self.0
    }

    /// The geometry of the cell.
    pub(crate) fn cell(self) -> Cell {
        let side = self.0 >> PATH_BITS;
        let (mut i, mut j) = (0u64, 0u64);
        for level in 0..self.level() {
            let quarter = self.0 >> (PATH_BITS - 2 - 2 * level) & 3;
            i = i << 1 | quarter >> 1;
            j = j << 1 | quarter & 1;
        }
        let cells = (1u64 << self.level()) as f64;
        let line = |index: u64| to_plane(2.0 * (index as f64 / cells) - 1.0);
        Cell::new(side, [line(i), line(i + 1)], [line(j), line(j + 1)], {
            let middle = |index: u64| to_plane(2.0 * ((index as f64 + 0.5) / cells) - 1.0);
            (middle(i), middle(j))
        })
    }
}

/// A part of the sphere between four great circles.
#[derive(Clone, Debug)]
pub(crate) struct Cell {
    pub(crate) center: Vector,
    /// Upper bound for the angle between its centre and any of its points, in radians.
    pub(crate) radius: f64,
    /// Points inside of the cell are on the positive side of these planes.
    planes: [Vector; 4],
}

impl Cell {
    fn new(side: u64, u: [f64; 2], v: [f64; 2], middle: (f64, f64)) -> Self {
        let center = on_side(side, 1.0, middle.0, middle.1).normalized();
        let corners = [(u[0], v[0]), (u[0], v[1]), (u[1], v[0]), (u[1], v[1])];
        let corner = |(u, v)| center.angle(on_side(side, 1.0, u, v).normalized());
        let radius = corners.into_iter().map(corner).fold(0.0, f64::max);
        let planes = [
            on_side(side, -u[0], 1.0, 0.0),
            on_side(side, u[1], -1.0, 0.0),
            on_side(side, -v[0], 0.0, 1.0),
            on_side(side, v[1], 0.0, -1.0),
        ];
        Self { center, radius, planes: planes.map(Vector::normalized) }
    }

    /// Whether an edge may touch the cell. Never returns `false` if it does.
    pub(crate) fn may_touch_edge(&self, a: Vector, b: Vector) -> bool {
        let behind = |plane: &Vector| plane.dot(a) < -LEEWAY && plane.dot(b) < -LEEWAY;
        !self.planes.iter().any(behind) && distance_to_edge(self.center, a, b) <= self.radius + LEEWAY
    }

    /// The relation to a cap: `None` if they are disjoint, otherwise whether the cap contains the
    /// whole cell.
    pub(crate) fn within_cap(&self, center: Vector, angle: f64) -> Option<bool> {
        let distance = self.center.angle(center);
        let reach = if angle < std::f64::consts::FRAC_PI_2 { angle.sin() } else { 1.0 };
        let behind = |plane: &Vector| plane.dot(center) < -reach - LEEWAY;
        if distance > self.radius + angle + LEEWAY || self.planes.iter().any(behind) {
            return None;
        }
        Some(distance + self.radius + LEEWAY < angle)
    }
}

/// A vector in a coordinate system whose first axis points to a side of the cube.
fn on_side(side: u64, out: f64, u: f64, v: f64) -> Vector {
    let axis = (side % 3) as usize;
    let mut coordinates = [0.0; 3];
    coordinates[axis] = if side < 3 { out } else { -out };
    coordinates[(axis + 1) % 3] = u;
    coordinates[(axis + 2) % 3] = v;
    Vector(coordinates)
}

/// The side of the cube for a point, and its coordinates on that side.
fn side_of(point: Vector) -> (u64, f64, f64) {
    let coordinates = point.0;
    let mut axis = 0;
    for other in 1..3 {
        if coordinates[other].abs() > coordinates[axis].abs() {
            axis = other;
        }
    }
    let out = coordinates[axis].abs();
    let side = axis as u64 + if coordinates[axis] < 0.0 { 3 } else { 0 };
    (side, coordinates[(axis + 1) % 3] / out, coordinates[(axis + 2) % 3] / out)
}

/// Converts a regular grid to coordinates on a side of the cube. Cells near its edges are larger,
/// because the cube is further from the sphere there. Only uses operations that all machines round
/// in the same way, because cells are stored.
fn to_plane(x: f64) -> f64 {
    let bent = ((x.abs() + 1.0) * (x.abs() + 1.0) - 1.0) / 3.0;
    if x < 0.0 { -bent } else { bent }
}

fn from_plane(u: f64) -> f64 {
    let even = (1.0 + 3.0 * u.abs()).sqrt() - 1.0;
    if u < 0.0 { -even } else { even }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn points_are_inside_their_cell_and_its_ancestors() {
        for step in 0..2000 {
            let longitude = -180.0 + 0.18 * f64::from(step);
            let latitude = 90.0 * (f64::from(step) * 0.7).sin();
            let point = Vector::from_degrees(longitude, latitude);
            let leaf = CellId::of_point(point);
            assert_eq!(leaf.level(), LEVEL_MAX);
            let family: Vec<CellId> = std::iter::once(leaf).chain(leaf.ancestors()).collect();
            assert_eq!(family.len(), 31);
            for id in family {
                assert!(id.cell().within_cap(point, 0.0).is_some(), "{longitude} {latitude} {}", id.level());
                let (first, last) = id.family();
                assert!((first..=last).contains(&leaf.number()));
            }
        }
    }

    #[test]
    fn child_cells_partition_the_ids() {
        for side in CellId::sides() {
            let mut cell = side;
            while cell.level() < LEVEL_MAX {
                let quarters: Vec<CellId> = cell.quarters().collect();
                let (first, last) = cell.family();
                assert_eq!(quarters[0].family().0, first);
                assert_eq!(quarters[3].family().1, last);
                for quarter in &quarters {
                    assert_eq!(quarter.level(), cell.level() + 1);
                    assert_eq!(quarter.ancestors().next(), Some(cell));
                    assert!(quarter.cell().radius < cell.cell().radius);
                }
                cell = quarters[cell.level() as usize % 4];
            }
        }
    }

    #[test]
    fn projection_round_trips() {
        for step in -100..=100 {
            let x = f64::from(step) / 100.0;
            assert!((from_plane(to_plane(x)) - x).abs() < 1e-15);
        }
    }
}
