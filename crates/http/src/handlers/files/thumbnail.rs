//! Thumbnails of attached images. The first request makes and stores one. A process decodes one image at a time, which bounds its memory.

use std::hash::{BuildHasher, RandomState};
use std::io::Cursor;
use std::sync::LazyLock;

use bonsaidb_core::Error;
use bonsaidb_core::connection::{HasSession, Identity, Session};
use bonsaidb_files::{Attached, Attachment};
use bonsaidb_local::AsyncDatabase;
use bonsaidb_local::internal::run_blocking;
use image::codecs::jpeg::JpegEncoder;
use image::error::{LimitError, LimitErrorKind};
use image::{
    DynamicImage, ImageDecoder, ImageError, ImageFormat, ImageReader, ImageResult, Limits,
};
use tokio::sync::Semaphore;

use crate::handlers::{Problem, RequestContext, Result};

/// The lengths of the longer side. They are few, since each is stored.
const SIZES: [u32; 4] = [128, 256, 512, 1_024];
const FILE_BYTES_MAX: u64 = 32 << 20;
const PIXELS_MAX: u64 = 52_000_000;
/// An image with more is decoded only once for each size.
const CHEAP_PIXELS: u64 = 1 << 20;
/// A decoder may take twice as much again.
const DECODED_BYTES_MAX: u64 = 160 << 20;
const SIDE_MAX: u32 = 1 << 15;
const JPEG_QUALITY: u8 = 82;

static DECODER: Semaphore = Semaphore::const_new(1);
/// A caller waits for the decoder with one image at a time, so that callers take turns.
static TURNS: [Semaphore; 256] = [const { Semaphore::const_new(1) }; 256];

/// Returns the media type and the contents of the smallest thumbnail with at least so many `pixels`.
pub async fn of(
    context: &RequestContext<'_>,
    attached: &Attached,
    file: &Attachment,
    pixels: u32,
    database: &AsyncDatabase,
) -> Result<(&'static str, Vec<u8>)> {
    let size = SIZES.into_iter().find(|size| *size >= pixels);
    let size = size.ok_or_else(|| Problem::invalid("`thumbnail` is at most 1024 pixels"))?;
    let bytes = if let Some(stored) = attached.thumbnail_async(file, size, database).await? {
        stored
    } else {
        let _turn = turn(context).acquire().await;
        make(attached, file, size, database).await?
    };
    let format = image::guess_format(&bytes).map_err(|_| {
        let detail = format!(
            "`{}` is no JPEG, PNG, GIF or WebP of up to 32 MiB and 52 megapixels",
            file.name()
        );
        Problem::new(422, "no-thumbnail", detail)
    })?;
    Ok((format.to_mime_type(), bytes))
}

fn turn(context: &RequestContext<'_>) -> &'static Semaphore {
    static HASHER: LazyLock<RandomState> = LazyLock::new(RandomState::new);
    let hash = match context.storage.session().and_then(Session::identity) {
        Some(Identity::User { id, .. }) => HASHER.hash_one(id),
        _ => HASHER.hash_one(
            context
                .access
                .logins
                .and_then(|logins| logins.confidential_address().ok()),
        ),
    };
    &TURNS[usize::from(hash.to_le_bytes()[0])]
}

/// Makes and stores a thumbnail. An empty one records that the file has none.
async fn make(
    attached: &Attached,
    file: &Attachment,
    size: u32,
    database: &AsyncDatabase,
) -> Result<Vec<u8>> {
    if file.size() > FILE_BYTES_MAX {
        return Ok(Vec::new());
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
    // A cancelled request must neither free the decoder nor lose its work.
    let (attached, file, database) = (attached.clone(), file.clone(), database.to_blocking());
    let work = move || {
        let made = shrink(&original, size).unwrap_or_default();
        if made.len() <= stored_bytes_max(&original)
            && let Err(error) = attached.store_thumbnail(&file, size, &made, &database)
        {
            tracing::debug!(%error, "a thumbnail was not stored");
        }
        drop(permit);
        Ok::<_, bonsaidb_local::Error>(made)
    };
    Ok(run_blocking(work).await?)
}

/// No user pays for a thumbnail, so it must not be much larger than what one has paid for.
fn stored_bytes_max(original: &[u8]) -> usize {
    original.len().max(1_024)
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
    let pixels = u64::from(decoder.dimensions().0) * u64::from(decoder.dimensions().1);
    if pixels > PIXELS_MAX || decoder.total_bytes() > DECODED_BYTES_MAX {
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
    loop {
        let (bytes, half) = (encode(&image)?, image.width().max(image.height()) / 2);
        if pixels <= CHEAP_PIXELS || bytes.len() <= stored_bytes_max(original) || half == 0 {
            return Ok(bytes);
        }
        image = image.thumbnail(half, half);
    }
}

fn encode(image: &DynamicImage) -> ImageResult<Vec<u8>> {
    let (image, mut bytes) = (image.to_rgba8(), Vec::new());
    if image.pixels().all(|pixel| pixel[3] == u8::MAX) {
        JpegEncoder::new_with_quality(&mut bytes, JPEG_QUALITY).encode_image(&image)?;
    } else {
        image.write_to(&mut Cursor::new(&mut bytes), ImageFormat::Png)?;
    }
    Ok(bytes)
}
