//! Points and edges on the unit sphere. An edge is the shorter arc of the great circle through two
//! points.
//!
//! Orientation is computed exactly, and is never zero for three different points. Points on the
//! same great circle are treated as if they were moved apart by tiny distances that only depend on
//! their coordinates (Edelsbrunner and Mücke's simulation of simplicity). Therefore all results for
//! the same points are consistent.

use std::cmp::Ordering;

/// A point on the unit sphere.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Vector(pub(crate) [f64; 3]);

/// The start for counting crossings. Unlikely to be on an edge.
pub(crate) const ORIGIN: Vector =
    Vector([-0.009_999_466_435_025_02, 0.002_592_454_260_932_412, 0.999_946_643_502_502]);

/// Above this, rounding errors cannot affect the sign of a determinant of unit vectors.
const DETERMINANT_ERROR_MAX: f64 = 1e-15;

impl Vector {
    /// The point at a longitude and latitude in degrees.
    pub(crate) fn from_degrees(longitude: f64, latitude: f64) -> Self {
        let (theta, phi) = (longitude * RADIANS, latitude * RADIANS);
        let cos_phi = phi.cos();
        Self([theta.cos() * cos_phi, theta.sin() * cos_phi, phi.sin()])
    }

    pub(crate) fn longitude(self) -> f64 {
        let [x, y, _] = self.0;
        y.atan2(x) * DEGREES
    }

    pub(crate) fn latitude(self) -> f64 {
        let [x, y, z] = self.0;
        z.atan2((x * x + y * y).sqrt()) * DEGREES
    }

    pub(crate) fn dot(self, other: Self) -> f64 {
        let ([a, b, c], [x, y, z]) = (self.0, other.0);
        a * x + b * y + c * z
    }

    pub(crate) fn cross(self, other: Self) -> Self {
        let ([a, b, c], [x, y, z]) = (self.0, other.0);
        Self([b * z - c * y, c * x - a * z, a * y - b * x])
    }

    fn plus(self, other: Self) -> Self {
        let ([a, b, c], [x, y, z]) = (self.0, other.0);
        Self([a + x, b + y, c + z])
    }

    fn minus(self, other: Self) -> Self {
        self.plus(other.scaled(-1.0))
    }

    fn scaled(self, factor: f64) -> Self {
        Self(self.0.map(|coordinate| coordinate * factor))
    }

    fn norm_squared(self) -> f64 {
        self.dot(self)
    }

    pub(crate) fn normalized(self) -> Self {
        let norm = self.norm_squared().sqrt();
        if norm == 0.0 { self } else { self.scaled(1.0 / norm) }
    }

    pub(crate) fn is_antipodal(self, other: Self) -> bool {
        self == other.scaled(-1.0)
    }

    /// The angle to another vector in radians.
    pub(crate) fn angle(self, other: Self) -> f64 {
        self.cross(other).norm_squared().sqrt().atan2(self.dot(other))
    }

    /// A vector that is perpendicular to this one.
    fn orthogonal(self) -> Self {
        let mut largest = 0;
        for axis in 1..3 {
            if self.0[axis].abs() > self.0[largest].abs() {
                largest = axis;
            }
        }
        let mut other = [0.012, 0.0053, 0.00457];
        other[(largest + 2) % 3] = 1.0;
        self.cross(Self(other)).normalized()
    }

    /// Compares vectors by their coordinates.
    pub(crate) fn order(self, other: Self) -> Ordering {
        for (a, b) in self.0.into_iter().zip(other.0) {
            match a.partial_cmp(&b) {
                Some(Ordering::Equal) | None => {}
                Some(unequal) => return unequal,
            }
        }
        Ordering::Equal
    }
}

const RADIANS: f64 = std::f64::consts::PI / 180.0;
const DEGREES: f64 = 180.0 / std::f64::consts::PI;

/// A cross product that is precise for points close to each other.
fn stable_cross(a: Vector, b: Vector) -> Vector {
    let cross = b.plus(a).cross(b.minus(a));
    if cross.norm_squared() == 0.0 { a.orthogonal() } else { cross }
}

/// 1 if three points are in counterclockwise order, -1 if clockwise, and 0 if two of them are
/// equal.
pub(crate) fn orientation(a: Vector, b: Vector, c: Vector) -> i32 {
    let determinant = a.cross(b).dot(c);
    if determinant > DETERMINANT_ERROR_MAX {
        return 1;
    }
    if determinant < -DETERMINANT_ERROR_MAX {
        return -1;
    }
    if a == b || b == c || c == a {
        return 0;
    }
    exact_orientation(a, b, c)
}

fn exact_orientation(a: Vector, b: Vector, c: Vector) -> i32 {
    let mut points = [a, b, c];
    let mut permutation = 1;
    for (left, right) in [(0, 1), (1, 2), (0, 1)] {
        if points[left].order(points[right]).is_gt() {
            points.swap(left, right);
            permutation = -permutation;
        }
    }
    let [a, b, c] = points.map(|point| point.0);
    let sign = determinant_sign(a, b, c);
    permutation * if sign == 0 { perturbed_sign(a, b, c) } else { sign }
}

/// The sign of a sum of products, computed without rounding.
fn exact_sign(products: &[&[f64]]) -> i32 {
    let mut sum = Expansion::default();
    for factors in products {
        let mut product = Expansion(vec![1.0]);
        for factor in *factors {
            product = product.scaled(*factor);
        }
        product.0.into_iter().for_each(|term| sum.add(term));
    }
    sum.sign()
}

fn determinant_sign(a: [f64; 3], b: [f64; 3], c: [f64; 3]) -> i32 {
    exact_sign(&[
        &[a[0], b[1], c[2]],
        &[a[1], b[2], c[0]],
        &[a[2], b[0], c[1]],
        &[-a[2], b[1], c[0]],
        &[-a[0], b[2], c[1]],
        &[-a[1], b[0], c[2]],
    ])
}

/// The sign of the determinant of points on a great circle, with `a` before `b` before `c`, after
/// tiny movements. Each movement is infinitely larger than the next one.
fn perturbed_sign(a: [f64; 3], b: [f64; 3], c: [f64; 3]) -> i32 {
    let minor = |p: [f64; 3], q: [f64; 3], i: usize, j: usize| exact_sign(&[&[p[i], q[j]], &[-p[j], q[i]]]);
    let sign = |x: f64| i32::from(x > 0.0) - i32::from(x < 0.0);
    [
        minor(b, c, 0, 1),
        minor(b, c, 2, 0),
        minor(b, c, 1, 2),
        minor(c, a, 0, 1),
        sign(c[0]),
        -sign(c[1]),
        minor(c, a, 2, 0),
        sign(c[2]),
        minor(a, b, 0, 1),
        -sign(b[0]),
        sign(b[1]),
        sign(a[0]),
    ]
    .into_iter()
    .find(|sign| *sign != 0)
    .unwrap_or(1)
}

/// A number as an exact sum of doubles (Shewchuk's expansions).
#[derive(Default)]
struct Expansion(Vec<f64>);

impl Expansion {
    /// Adds a double.
    fn add(&mut self, mut carry: f64) {
        for term in &mut self.0 {
            let sum = carry + *term;
            let virtual_term = sum - carry;
            *term = (carry - (sum - virtual_term)) + (*term - virtual_term);
            carry = sum;
        }
        self.0.push(carry);
    }

    fn scaled(&self, factor: f64) -> Self {
        let mut scaled = Self::default();
        for term in &self.0 {
            let product = term * factor;
            scaled.add(term.mul_add(factor, -product));
            scaled.add(product);
        }
        scaled
    }

    /// The sign of the sum, which is that of its largest term.
    fn sign(&self) -> i32 {
        let largest = self.0.iter().rev().find(|term| **term != 0.0).copied().unwrap_or(0.0);
        i32::from(largest > 0.0) - i32::from(largest < 0.0)
    }
}

/// Whether the directions `a`, `b` and `c` from `o` are in counterclockwise order.
pub(crate) fn is_ordered(a: Vector, b: Vector, c: Vector, o: Vector) -> bool {
    let in_order = [orientation(b, o, a) >= 0, orientation(c, o, b) >= 0, orientation(a, o, c) > 0];
    in_order.into_iter().filter(|holds| *holds).count() >= 2
}

/// How two edges meet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Crossing {
    None,
    /// They share an endpoint.
    Vertex,
    /// They cross at a point inside of both.
    Interior,
}

/// How the edges `ab` and `cd` meet.
pub(crate) fn crossing(a: Vector, b: Vector, c: Vector, d: Vector) -> Crossing {
    if a == c || a == d || b == c || b == d {
        return Crossing::Vertex;
    }
    let acb = -orientation(a, b, c);
    if acb != orientation(a, b, d) || acb != -orientation(c, d, b) || acb != orientation(c, d, a) {
        return Crossing::None;
    }
    Crossing::Interior
}

/// Whether edges with a common endpoint count as crossing there. Consistent for all edges: a path
/// through a vertex of a ring crosses the ring once if it changes sides there, and an even number
/// of times otherwise.
pub(crate) fn crosses_at_vertex(a: Vector, b: Vector, c: Vector, d: Vector) -> bool {
    if a == b || c == d {
        false
    } else if a == d {
        is_ordered(a.orthogonal(), c, b, a)
    } else if b == c {
        is_ordered(b.orthogonal(), d, a, b)
    } else if a == c {
        is_ordered(a.orthogonal(), d, b, a)
    } else {
        is_ordered(b.orthogonal(), c, a, b)
    }
}

/// Whether the path from `a` to `b` changes sides at the edge `cd`.
pub(crate) fn changes_side(a: Vector, b: Vector, c: Vector, d: Vector) -> bool {
    match crossing(a, b, c, d) {
        Crossing::None => false,
        Crossing::Interior => true,
        Crossing::Vertex => crosses_at_vertex(a, b, c, d),
    }
}

/// Whether the angle at vertex `b` of a ring counts as inside, for the start of counting crossings.
pub(crate) fn is_vertex_inside(a: Vector, b: Vector, c: Vector) -> bool {
    is_ordered(b.orthogonal(), a, c, b)
}

/// The angle by which a path turns to the left at `b`, in radians.
pub(crate) fn turning_angle(a: Vector, b: Vector, c: Vector) -> f64 {
    let angle = stable_cross(b, a).angle(stable_cross(c, b));
    if orientation(a, b, c) > 0 { angle } else { -angle }
}

/// The position at which the edges `ab` and `cd` cross, as a fraction of `ab`.
pub(crate) fn crossing_fraction(a: Vector, b: Vector, c: Vector, d: Vector) -> f64 {
    let mut point =
        stable_cross(stable_cross(a, b).normalized(), stable_cross(c, d).normalized()).normalized();
    if point.dot(a.plus(b).plus(c).plus(d)) < 0.0 {
        point = point.scaled(-1.0);
    }
    let (before, after) = (point.angle(a), point.angle(b));
    if before + after == 0.0 { 0.0 } else { before / (before + after) }
}

/// Whether the closest point to `x` on a great circle is on its edge `ab`.
fn faces(x: Vector, a: Vector, b: Vector, normal: Vector) -> bool {
    let ccw = |a: Vector, b: Vector, c: Vector| c.cross(a).dot(b) > 0.0;
    ccw(normal, a, x) && ccw(x, b, normal)
}

/// The distance between a point and an edge in radians.
pub(crate) fn distance_to_edge(x: Vector, a: Vector, b: Vector) -> f64 {
    let normal = stable_cross(a, b);
    if faces(x, a, b, normal) {
        let sine = x.dot(normal).abs() / normal.norm_squared().sqrt();
        return sine.min(1.0).asin();
    }
    let chord_squared = x.minus(a).norm_squared().min(x.minus(b).norm_squared());
    2.0 * (0.5 * chord_squared.sqrt()).min(1.0).asin()
}

/// The closest point on an edge.
pub(crate) fn closest_on_edge(x: Vector, a: Vector, b: Vector) -> Vector {
    let normal = stable_cross(a, b);
    let foot = x.minus(normal.scaled(x.dot(normal) / normal.norm_squared()));
    if faces(foot, a, b, normal) {
        return foot.normalized();
    }
    if x.minus(a).norm_squared() <= x.minus(b).norm_squared() { a } else { b }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(longitude: f64, latitude: f64) -> Vector {
        Vector::from_degrees(longitude, latitude)
    }

    #[test]
    fn orientation_is_consistent_even_on_one_great_circle() {
        let points = [at(0.0, 0.0), at(1.0, 0.0), at(2.0, 0.0), at(-3.0, 0.0), at(0.0, 90.0), at(0.0, 1.0)];
        for a in points {
            for b in points {
                for c in points {
                    let sign = orientation(a, b, c);
                    assert_eq!(sign == 0, a == b || b == c || c == a);
                    assert_eq!(sign, orientation(b, c, a));
                    assert_eq!(sign, -orientation(c, b, a));
                }
            }
        }
        assert_eq!(orientation(at(0.0, 0.0), at(1.0, 0.0), at(0.0, 1.0)), 1);
    }

    #[test]
    fn expansions_are_exact() {
        assert_eq!(exact_sign(&[&[1e16, 1.0], &[1.0], &[-1e16]]), 1);
        assert_eq!(exact_sign(&[&[0.1, 0.1], &[-0.01]]), 1);
        assert_eq!(exact_sign(&[&[0.1, 0.3], &[-0.3, 0.1]]), 0);
    }

    #[test]
    fn edge_crossings_are_classified() {
        let (a, b) = (at(0.0, -1.0), at(0.0, 1.0));
        assert_eq!(crossing(a, b, at(-1.0, 0.0), at(1.0, 0.0)), Crossing::Interior);
        assert_eq!(crossing(a, b, b, at(1.0, 0.0)), Crossing::Vertex);
        assert_eq!(crossing(a, b, at(1.0, 0.0), at(2.0, 0.0)), Crossing::None);
        assert!((crossing_fraction(a, b, at(-1.0, 0.5), at(1.0, 0.5)) - 0.75).abs() < 1e-4);
    }

    #[test]
    fn closest_points_are_on_the_edge() {
        let (a, b) = (at(0.0, 0.0), at(10.0, 0.0));
        let foot = closest_on_edge(at(5.0, 3.0), a, b);
        assert!((foot.longitude() - 5.0).abs() < 1e-9 && foot.latitude().abs() < 1e-9);
        assert_eq!(closest_on_edge(at(-5.0, 3.0), a, b), a);
        assert!((distance_to_edge(at(5.0, 3.0), a, b).to_degrees() - 3.0).abs() < 1e-9);
    }
}
