//! The errors of an operation.

use axum::Json;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use photondb_graphql::{Error, Responder};
use photondb_reql::{Constraint, Reason, ReqlError};
use serde_json::{Value, json};

use crate::error::HttpError;
use crate::graphql::error_json;

/// Why an operation has no data.
pub(super) struct Failure {
    cause: HttpError,
    pub(super) errors: Vec<Value>,
    /// Whether it was valid and has begun to run.
    has_run: bool,
}

impl Failure {
    pub(super) fn of_execution(cause: HttpError) -> Self {
        Self { has_run: true, ..cause.into() }
    }

    /// Adds the field in which a query has failed, and the kind of constraint that has refused a row.
    pub(super) fn with_details(mut self, responder: &Responder, cause: &ReqlError) -> Self {
        let constraint = match cause.reason {
            Reason::Violation(Constraint::PrimaryKey) => Some("primary_key"),
            Reason::Violation(Constraint::Unique) => Some("unique"),
            Reason::Violation(Constraint::ForeignKey) => Some("foreign_key"),
            Reason::Violation(Constraint::Rule) => Some("rule"),
            Reason::Violation(_) => Some("other"),
            _ => None,
        };

        for error in &mut self.errors {
            if let Some((path, locations)) = responder.place_of(cause) {
                error["path"] = path;
                error["locations"] = locations;
            }
            if let Some(constraint) = constraint {
                error["extensions"]["constraint"] = constraint.into();
            }
        }
        self
    }

    pub(super) fn to_json(&self) -> Value {
        if self.has_run {
            json!({ "data": null, "errors": self.errors })
        } else {
            json!({ "errors": self.errors })
        }
    }

    /// With `is_strict`, an invalid operation has the status 400. What concerns the server keeps its status in any case.
    pub(super) fn into_response(self, is_strict: bool) -> Response {
        let body = Json(self.to_json());
        match self.cause.status {
            StatusCode::BAD_REQUEST
            | StatusCode::FORBIDDEN
            | StatusCode::CONFLICT
            | StatusCode::PAYLOAD_TOO_LARGE => {
                (if is_strict && !self.has_run { StatusCode::BAD_REQUEST } else { StatusCode::OK }, body)
                    .into_response()
            }
            _ => (self.cause.into_response().into_parts().0, body).into_response(),
        }
    }
}

impl From<HttpError> for Failure {
    fn from(cause: HttpError) -> Self {
        Self { errors: vec![error_json(&cause)], cause, has_run: false }
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        let Error::Document(mistakes) = &error else { return HttpError::from(error).into() };
        let mut errors = Vec::new();
        for (message, location) in mistakes {
            let mut error = error_json(&HttpError::bad_request(message));
            if let Some((line, column)) = location {
                error["locations"] = json!([{ "line": line, "column": column }]);
            }
            errors.push(error);
        }
        Self { errors, cause: error.into(), has_run: false }
    }
}

impl From<Error> for HttpError {
    fn from(error: Error) -> Self {
        match error {
            Error::Query(error) => error.into(),
            Error::TooLarge(message) => Self::too_large(message),
            Error::NoDatabase(_) => Self::not_found(error.to_string()),
            _ => Self::bad_request(error.to_string()),
        }
    }
}
