//! The parameters and media types of inserts.

use std::str::FromStr;

use axum::http::HeaderMap;
use axum::http::header::CONTENT_TYPE;
use photondb_files::{Encoding, Format, ReadOptions, TypeList};
use photondb_web::text;
use serde::Deserialize;

use super::documents::WriteParameters;
use crate::body;
use crate::error::HttpError;
use crate::limits::{BODY_BYTES_MAX, DOCUMENT_VALUES_MAX};

/// Media types of files, with their formats. The others are detected.
const FILES: [(&str, Option<Format>); 14] = [
    ("application/vnd.openxmlformats-officedocument.spreadsheetml.sheet", Some(Format::Xlsx)),
    ("application/vnd.apache.parquet", Some(Format::Parquet)),
    ("text/csv", Some(Format::Csv)),
    ("application/csv", Some(Format::Csv)),
    ("text/tab-separated-values", Some(Format::Csv)),
    ("application/geo+json", Some(Format::GeoJson)),
    ("application/x-ndjson", Some(Format::Ndjson)),
    ("application/ndjson", Some(Format::Ndjson)),
    ("application/jsonl", Some(Format::Ndjson)),
    ("application/x-jsonlines", Some(Format::Ndjson)),
    ("application/x-jsonl", Some(Format::Ndjson)),
    ("application/octet-stream", None),
    ("application/gzip", None),
    ("application/x-gzip", None),
];
const JSON: &str = "application/json";

/// Options of the write, and for reading a file. The latter have the names of the flags of
/// `photondb import`. Missing ones are detected from the file.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct InsertParameters {
    durability: Option<String>,
    conflict: Option<String>,
    #[serde(default)]
    json_key: bool,
    /// The name of the file, whose extension may show the format.
    name: Option<String>,
    format: Option<String>,
    encoding: Option<String>,
    delimiter: Option<String>,
    #[serde(default)]
    no_quotes: bool,
    header_line: Option<u64>,
    #[serde(default)]
    no_header: bool,
    custom_header: Option<String>,
    types: Option<String>,
    decimal: Option<String>,
    dates: Option<String>,
    #[serde(default)]
    all_rows: bool,
    #[serde(default)]
    text_marks: bool,
    sheet: Option<String>,
    documents: Option<String>,
    key_field: Option<String>,
    #[serde(default)]
    as_written: bool,
    #[serde(default)]
    extended_json: bool,
    fields: Option<String>,
    from_line: Option<u64>,
    /// Whether to return the first documents instead of inserting them.
    #[serde(default)]
    pub preview: bool,
    /// Whether the body of a preview is only the start of the file.
    #[serde(default)]
    pub partial: bool,
    /// Whether a preview is for a table that will be created with the columns that the file needs.
    #[serde(default)]
    pub new_table: bool,
}

impl InsertParameters {
    /// Returns the options of the write.
    pub(super) fn write(&self) -> WriteParameters {
        WriteParameters::new(self.durability.clone(), self.conflict.clone(), self.json_key)
    }

    /// Whether the body is read as a file, and not as one value.
    pub(super) fn is_file(&self, headers: &HeaderMap) -> bool {
        let found = body::content_type(headers);
        FILES.iter().any(|(name, _)| *name == found) || found == JSON && self.asks_for_import()
    }

    /// Whether a parameter is set that only the reader of JSON files understands.
    pub(super) fn asks_for_import(&self) -> bool {
        let texts =
            [&self.name, &self.format, &self.encoding, &self.fields, &self.documents, &self.key_field];
        texts.iter().any(|text| text.is_some())
            || self.from_line.is_some()
            || self.preview
            || self.as_written
            || self.extended_json
    }

    /// Whether the body is JSON that an application writes. Unlike a file, it is stored as it is written.
    fn is_from_application(&self, headers: &HeaderMap) -> Result<bool, HttpError> {
        let is_file =
            [&self.name, &self.format, &self.documents, &self.key_field].iter().any(|text| text.is_some());
        Ok(!is_file
            && !self.extended_json
            && matches!(self.format(headers)?, Some(Format::Json | Format::Ndjson)))
    }

    /// Returns the format given by the parameter, the name of the file, or the media type.
    pub(super) fn format(&self, headers: &HeaderMap) -> Result<Option<Format>, HttpError> {
        let found = body::content_type(headers);
        let of_type = FILES.iter().find(|(name, _)| *name == found).map_or(Some(Format::Json), |file| file.1);
        Ok(parsed(self.format.as_deref())?.or(self.name.as_deref().and_then(Format::of_name)).or(of_type))
    }

    /// Returns the options for reading the file.
    pub(super) fn read(&self, headers: &HeaderMap) -> Result<ReadOptions, HttpError> {
        if (self.partial || self.new_table) && !self.preview {
            return Err(HttpError::bad_request("`partial` and `new_table` can only be used with `preview`."));
        }
        let list =
            |text: &Option<String>| text.iter().flat_map(|text| text.split(',')).map(str::to_owned).collect();
        Ok(ReadOptions {
            encoding: match &self.encoding {
                Some(name) => parsed(Some(name))?,
                None => charset(headers)?,
            },
            delimiter: parsed(self.delimiter.as_deref())?,
            header_line: self.header_line,
            no_header: self.no_header,
            custom_header: list(&self.custom_header),
            types: parsed(self.types.as_deref())?.map(|TypeList(types)| types).unwrap_or_default(),
            decimal: parsed(self.decimal.as_deref())?,
            dates: parsed(self.dates.as_deref())?,
            no_quotes: self.no_quotes,
            all_rows: self.all_rows,
            text_marks: self.text_marks,
            sheet: self.sheet.clone(),
            documents: parsed(self.documents.as_deref())?,
            key_field: self.key_field.clone(),
            as_written: self.as_written || self.is_from_application(headers)?,
            extended_json: self.extended_json,
            fields: list(&self.fields),
            from_line: self.from_line,
            document_bytes_max: Some(BODY_BYTES_MAX),
            document_values_max: Some(DOCUMENT_VALUES_MAX),
            ..ReadOptions::default()
        })
    }
}

fn parsed<T: FromStr<Err = String>>(value: Option<&str>) -> Result<Option<T>, HttpError> {
    value.map(str::parse).transpose().map_err(HttpError::bad_request)
}

/// Returns the encoding in the media type.
pub(super) fn charset(headers: &HeaderMap) -> Result<Option<Encoding>, HttpError> {
    let content_type = text(headers, CONTENT_TYPE.as_str()).unwrap_or_default();
    let parameters = content_type.split(';').skip(1).filter_map(|parameter| parameter.split_once('='));
    let mut charsets = parameters.filter(|(name, _)| name.trim().eq_ignore_ascii_case("charset"));
    parsed(charsets.next().map(|(_, value)| value.trim().trim_matches('"')))
}
