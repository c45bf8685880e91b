//! The documents of the status as JSON.
//!
//! The crate that encodes a type compiles its encoder. This crate is not optimized, so the
//! encoders compile faster here than in the HTTP front.

use crate::{Answer, Overview, StatusReport, TestResult};

impl StatusReport {
    /// The JSON has line breaks and is indented.
    pub fn to_json(&self) -> serde_json::Result<Vec<u8>> {
        serde_json::to_vec_pretty(self)
    }
}

impl Overview {
    pub fn to_json(&self) -> serde_json::Result<Vec<u8>> {
        serde_json::to_vec(self)
    }
}

impl Answer {
    pub fn to_json(&self) -> serde_json::Result<Vec<u8>> {
        serde_json::to_vec(self)
    }
}

impl TestResult {
    pub fn to_json(&self) -> serde_json::Result<Vec<u8>> {
        serde_json::to_vec(self)
    }
}
