//! Thumbnails of attached images. The first request makes and stores one. A process decodes one image at a time, which bounds its memory.

use std::io::Cursor;

use bonsaidb_core::Error;
use bonsaidb_files::{Attached, Attachment};
use bonsaidb_local::AsyncDatabase;
use bonsaidb_local::internal::run_blocking;
use image::codecs::jpeg::JpegEncoder;
use image::error::{LimitError, LimitErrorKind};
use image::{
    DynamicImage, ImageDecoder, ImageError, ImageFormat, ImageReader, ImageResult, Limits,
};
use tokio::sync::Semaphore;

use crate::handlers::{Problem, Result};

/// The lengths of the longer side. They are few, since each is stored.
const SIZES: [u32; 4] = [128, 256, 512, 1_024];
const FILE_BYTES_MAX: u64 = 32 << 20;
/// It holds a photo of 55 megapixels.
const DECODED_BYTES_MAX: u64 = 160 << 20;
const SIDE_MAX: u32 = 1 << 15;
const JPEG_QUALITY: u8 = 82;

static DECODER: Semaphore = Semaphore::const_new(1);

/// Returns the media type and the contents of the smallest thumbnail with at least so many `pixels`.
pub async fn of(
    attached: &Attached,
    file: &Attachment,
    pixels: u32,
    database: &AsyncDatabase,
) -> Result<(&'static str, Vec<u8>)> {
    let size = SIZES.into_iter().find(|size| *size >= pixels);
    let size = size.ok_or_else(|| Problem::invalid("`thumbnail` is at most 1024 pixels"))?;
    let bytes = match attached.thumbnail_async(file, size, database).await? {
        Some(stored) => stored,
        None => make(attached, file, size, database).await?,
    };
    Ok((
        image::guess_format(&bytes)
            .map_err(Error::internal)?
            .to_mime_type(),
        bytes,
    ))
}

async fn make(
    attached: &Attached,
    file: &Attachment,
    size: u32,
    database: &AsyncDatabase,
) -> Result<Vec<u8>> {
    let refused = |reason: &str| {
        Problem::new(
            422,
            "no-thumbnail",
            format!("`{}` has no thumbnail: {reason}", file.name()),
        )
    };
    if file.size() > FILE_BYTES_MAX {
        return Err(refused("it has more than 32 MiB"));
    }
    let permit = DECODER.acquire().await.map_err(Error::internal)?;
    if let Some(stored) = attached.thumbnail_async(file, size, database).await? {
        return Ok(stored);
    }
    let mut original = Vec::new();
    while let part @ [_, ..] = &*attached
        .read_async(file, original.len() as u64, database)
        .await?
    {
        original.extend_from_slice(part);
    }
    // The thread keeps the permit if the request is cancelled.
    let (made, _permit) =
        run_blocking(move || Ok::<_, bonsaidb_local::Error>((shrink(&original, size), permit)))
            .await?;
    let made = made.map_err(|error| refused(&error.to_string()))?;
    // No user pays for it, so it must not be larger than what one has paid for.
    if made.len() as u64 <= file.size()
        && let Err(error) = attached
            .store_thumbnail_async(file, size, &made, database)
            .await
    {
        tracing::debug!(%error, "a thumbnail was not stored");
    }
    Ok(made)
}

/// Returns an upright copy without metadata: a JPEG, or a PNG if it is transparent.
fn shrink(original: &[u8], size: u32) -> ImageResult<Vec<u8>> {
    let (mut reader, mut limits) = (
        ImageReader::new(Cursor::new(original)).with_guessed_format()?,
        Limits::default(),
    );
    (
        limits.max_image_width,
        limits.max_image_height,
        limits.max_alloc,
    ) = (Some(SIDE_MAX), Some(SIDE_MAX), Some(DECODED_BYTES_MAX));
    reader.limits(limits);
    let mut decoder = reader.into_decoder()?;
    // A decoder does not count the buffer of its caller.
    if decoder.total_bytes() > DECODED_BYTES_MAX {
        return Err(ImageError::Limits(LimitError::from_kind(
            LimitErrorKind::DimensionError,
        )));
    }
    let orientation = decoder.orientation()?;
    let mut image = DynamicImage::from_decoder(decoder)?;
    if image.width().max(image.height()) > size {
        image = image.thumbnail(size, size);
    }
    image.apply_orientation(orientation);
    let (image, mut bytes) = (image.into_rgba8(), Vec::new());
    if image.pixels().all(|pixel| pixel[3] == u8::MAX) {
        JpegEncoder::new_with_quality(&mut bytes, JPEG_QUALITY).encode_image(&image)?;
    } else {
        image.write_to(&mut Cursor::new(&mut bytes), ImageFormat::Png)?;
    }
    Ok(bytes)
}
