//! Thumbnails of JPEG, PNG, GIF and WebP images.
//!
//! Invariants: a thumbnail has only pixels and their colour profile, and so no position or other metadata. It stands upright.
//! The size of an image is checked before its pixels are decoded, which bounds memory and time.
//!
//! Does not know about: where images are stored, or who may see them.

#![deny(missing_docs)]

use std::io::Cursor;

use image::codecs::jpeg::JpegEncoder;
use image::codecs::png::PngEncoder;
use image::{DynamicImage, ImageDecoder, ImageEncoder, ImageError, ImageReader};

/// The number of pixels of the largest image.
pub const PIXELS_MAX: u64 = 64_000_000;
/// The memory that its pixels may take. With 16 bits for each colour, it has fewer.
const DECODED_BYTES_MAX: u64 = 4 * PIXELS_MAX;
/// A larger colour profile would outweigh the thumbnail.
const PROFILE_BYTES_MAX: usize = 16 * 1024;
const JPEG_QUALITY: u8 = 82;

/// Returns a JPEG, or a PNG if the image has transparency, whose longer side has at most `pixels`. The error is the reason
/// why there is none.
pub fn make(image: &[u8], pixels: u32) -> Result<Vec<u8>, String> {
    let reader =
        ImageReader::new(Cursor::new(image)).with_guessed_format().map_err(|error| error.to_string())?;
    let mut decoder = reader.into_decoder().map_err(reason)?;
    let (width, height) = decoder.dimensions();
    if u64::from(width) * u64::from(height) > PIXELS_MAX || decoder.total_bytes() > DECODED_BYTES_MAX {
        return Err(format!("{width} by {height} pixels are too many"));
    }

    let orientation = decoder.orientation().map_err(reason)?;
    let is_for_rgb =
        |profile: &Vec<u8>| profile.len() <= PROFILE_BYTES_MAX && profile.get(16..20) == Some(b"RGB ");
    let profile = decoder.icc_profile().ok().flatten().filter(is_for_rgb);
    let mut image = DynamicImage::from_decoder(decoder).map_err(reason)?;
    if width.max(height) > pixels {
        image = image.thumbnail(pixels, pixels);
    }
    image.apply_orientation(orientation);

    let mut bytes = Vec::new();
    let written = if image.has_alpha() {
        encode(&image.into_rgba8().into(), PngEncoder::new(&mut bytes), profile)
    } else {
        encode(&image.into_rgb8().into(), JpegEncoder::new_with_quality(&mut bytes, JPEG_QUALITY), profile)
    };
    written.map(|()| bytes).map_err(reason)
}

fn encode(
    image: &DynamicImage,
    mut encoder: impl ImageEncoder,
    profile: Option<Vec<u8>>,
) -> Result<(), ImageError> {
    if let Some(profile) = profile {
        encoder.set_icc_profile(profile).map_err(ImageError::Unsupported)?;
    }
    image.write_with_encoder(encoder)
}

fn reason(error: ImageError) -> String {
    match error {
        ImageError::Unsupported(_) => "it is no JPEG, PNG, GIF or WebP image that can be read",
        ImageError::Limits(_) => "it needs too much memory",
        _ => "it is damaged",
    }
    .to_owned()
}

#[cfg(test)]
mod tests {
    use image::{GenericImageView, ImageFormat, Rgb, RgbImage, RgbaImage};

    use super::*;

    const POSITION: &[u8] = b"52.5N 13.4E";

    /// A photo whose left half is red, and which is to be turned clockwise.
    fn photo() -> Vec<u8> {
        let pixels =
            RgbImage::from_fn(80, 40, |x, _| if x < 40 { Rgb([255, 0, 0]) } else { Rgb([0, 0, 255]) });
        let orientation = b"MM\0*\0\0\0\x08\0\x01\x01\x12\0\x03\0\0\0\x01\0\x06\0\0\0\0\0\0";
        let mut bytes = Vec::new();
        let mut encoder = JpegEncoder::new(&mut bytes);
        encoder.set_exif_metadata([orientation, POSITION].concat()).unwrap();
        DynamicImage::from(pixels).write_with_encoder(encoder).unwrap();
        bytes
    }

    fn has_position(bytes: &[u8]) -> bool {
        bytes.windows(POSITION.len()).any(|part| part == POSITION)
    }

    #[test]
    fn a_thumbnail_stands_upright_and_has_no_metadata() {
        let thumbnail = make(&photo(), 20).unwrap();
        let image = image::load_from_memory_with_format(&thumbnail, ImageFormat::Jpeg).unwrap();
        assert_eq!(image.dimensions(), (10, 20));
        assert!(image.get_pixel(5, 2)[0] > 200 && image.get_pixel(5, 17)[2] > 200);
        assert!(has_position(&photo()) && !has_position(&thumbnail));
    }

    #[test]
    fn transparency_stays_and_a_small_image_does_not_grow() {
        for (size, expected) in [((8, 4), (8, 4)), ((4000, 1), (100, 1))] {
            let mut bytes = Cursor::new(Vec::new());
            RgbaImage::new(size.0, size.1).write_to(&mut bytes, ImageFormat::Png).unwrap();
            let thumbnail = make(bytes.get_ref(), 100).unwrap();
            let image = image::load_from_memory_with_format(&thumbnail, ImageFormat::Png).unwrap();
            assert_eq!((image.dimensions(), image.get_pixel(0, 0)[3]), (expected, 0));
        }
    }

    #[test]
    fn other_bytes_get_a_reason() {
        let huge = b"GIF89a\xff\x3f\xff\x3f\x80\0\0\0\0\0\xff\xff\xff,\0\0\0\0\x01\0\x01\0\0\x02\x02D\x01\0;";
        assert_eq!(make(huge, 20).unwrap_err(), "16383 by 16383 pixels are too many");
        assert!(make(b"<svg/>", 20).unwrap_err().starts_with("it is no JPEG"));
        assert!(make(&photo()[..100], 20).is_err() && make(b"", 20).is_err());
    }
}
