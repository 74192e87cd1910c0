//! Computes the end of a path that begins at a point on an ellipsoid.
//!
//! Uses the same paper as [`crate::geodesic`], and also reproduces the last digits.

use crate::geodesic::{
    Angle, DEGREE, Geodesic, TINY, length, length_coefficients, length_mean, powers, sines, small, square,
    without_tiny,
};

/// For a greater flattening, the reverted series is corrected once.
const FLATTENING_MAX: f64 = 0.01;

impl Geodesic {
    /// Longitude and latitude of the end of a path, given its start, its azimuth from -180 to 180,
    /// and its length (8 to 15).
    pub(crate) fn destination(
        &self,
        (longitude, latitude): (f64, f64),
        azimuth: f64,
        distance: f64,
    ) -> (f64, f64) {
        let heading = heading(without_tiny(azimuth));
        let place = self.reduced(latitude);
        let equator =
            Angle { sin: heading.sin * place.cos, cos: length(heading.cos, heading.sin * place.sin) };
        let along_equator = place.sin == 0.0 && heading.cos == 0.0;
        let start_cos = if along_equator { 1.0 } else { place.cos * heading.cos };
        let start = Angle { sin: place.sin, cos: start_cos }.normalized();

        let stretch = square(equator.cos) * self.eccentricity;
        let epsilon = small(stretch);
        let arc = self.arc_of(distance, start, epsilon, stretch);
        let mut end = start.plus(Angle::of(arc));
        let mut end_latitude =
            Angle { sin: equator.cos * end.sin, cos: length(equator.sin, equator.cos * end.cos) };
        if end_latitude.cos == 0.0 {
            (end_latitude.cos, end.cos) = (TINY, TINY);
        }

        let (omega_start, omega_end) = (equator.sin * place.sin, equator.sin * end.sin);
        let omega = (omega_end * start_cos - end.cos * omega_start)
            .atan2(end.cos * start_cos + omega_end * omega_start);
        let mut coefficients = [0.0; 6];
        self.series._C3f(epsilon, &mut coefficients);
        let lag = -self.flattening * equator.sin * self.series._A3f(epsilon);
        let part = sines(end, &coefficients) - sines(start, &coefficients);
        let turn = (omega + lag * (arc + part)) / DEGREE;
        let end_longitude = within_turn(within_turn(longitude) + within_turn(turn % 360.0));
        (end_longitude, end_latitude.sin.atan2(self.ratio * end_latitude.cos) / DEGREE)
    }

    /// The arc on the auxiliary sphere for a distance (7, 20, 21).
    fn arc_of(&self, distance: f64, start: Angle, epsilon: f64, stretch: f64) -> f64 {
        let scale = 1.0 + length_mean(epsilon);
        let series = length_coefficients(epsilon);
        let before = sines(start, &series);
        let even = distance / (self.pole_radius * scale);
        let reached = start.plus(Angle::of(before)).plus(Angle::of(even));
        let arc = even - (-sines(reached, &reverted_coefficients(epsilon)) - before);
        if self.flattening.abs() <= FLATTENING_MAX {
            return arc;
        }
        let end = start.plus(Angle::of(arc));
        let error = scale * (arc + (sines(end, &series) - before)) - distance / self.pole_radius;
        arc - error / (1.0 + stretch * square(end.sin)).sqrt()
    }
}

fn heading(azimuth: f64) -> Angle {
    let angle = Angle::of(azimuth * DEGREE);
    Angle {
        sin: if azimuth == -180.0 { 0.0 } else { angle.sin },
        cos: if azimuth.abs() == 90.0 { 0.0 } else { angle.cos },
    }
}

/// Converts a longitude within one and a half turns to the range from -180 to 180.
fn within_turn(degrees: f64) -> f64 {
    if degrees >= 180.0 {
        degrees - 360.0
    } else if degrees < -180.0 {
        degrees + 360.0
    } else {
        degrees
    }
}

/// The series that reverts the one for the length (21).
fn reverted_coefficients(epsilon: f64) -> [f64; 7] {
    let e = epsilon * epsilon;
    powers(
        epsilon,
        [
            (e * (205.0 * e - 432.0) + 768.0, 1536.0),
            (e * (4005.0 * e - 4736.0) + 3840.0, 12288.0),
            (116.0 - 225.0 * e, 384.0),
            (2695.0 - 7173.0 * e, 7680.0),
            (3467.0, 7680.0),
            (38081.0, 61440.0),
        ],
    )
}

#[cfg(test)]
mod tests {
    use geographiclib_rs::DirectGeodesic;

    use super::*;

    #[test]
    fn destinations_agree_with_geographiclib() {
        for (radius, flattening) in [(6_378_137.0, 1.0 / 298.257_223_563), (1.0, 0.0), (6_000_000.0, 0.02)] {
            let ours = Geodesic::new(radius, flattening);
            let other = geographiclib_rs::Geodesic::new(radius, flattening);
            for (longitude, latitude) in [(0.0, 0.0), (179.5, 10.0), (-30.0, -89.0), (12.5, 90.0)] {
                for azimuth in [-180.0, -90.0, -12.3, 0.0, 45.0, 90.0, 179.0] {
                    for part in [1e-7, 0.01, 1.5] {
                        let end = ours.destination((longitude, latitude), azimuth, radius * part);
                        let (expected_latitude, expected_longitude): (f64, f64) =
                            other.direct(latitude, longitude, azimuth, radius * part);
                        let turns = (end.0 - expected_longitude) / 360.0;
                        // Near a pole, longitudes have little significance.
                        let width = (end.1 * DEGREE).cos();
                        assert!((turns - turns.round()).abs() * width < 1e-9, "{end:?} {expected_longitude}");
                        assert!((end.1 - expected_latitude).abs() < 1e-7, "{end:?} {expected_latitude}");
                    }
                }
            }
        }
    }
}
