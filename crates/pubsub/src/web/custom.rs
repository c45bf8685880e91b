//! Forms of batches that other crates encode, such as the frames of Pusher and Action Cable.
//!
//! Invariant: a batch keeps at most `FORMS_MAX` of them, although clients can choose among many.

use std::borrow::Cow;
use std::sync::OnceLock;

use bytes::Bytes;

const FORMS_MAX: usize = 16;

/// Identifies a form. Encoders with the same id must return the same bytes for a batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FormId(pub [u8; 16]);

/// A list that only grows, so readers take no lock.
#[derive(Debug, Default)]
pub(crate) struct CustomForms(OnceLock<Box<(FormId, Bytes, CustomForms)>>);

impl CustomForms {
    pub(crate) fn get(&self, id: FormId, encode: impl Fn() -> Bytes) -> Cow<'_, Bytes> {
        let mut list = self;
        for _ in 0..FORMS_MAX {
            let (found, bytes, rest) =
                &**list.0.get_or_init(|| Box::new((id, encode(), Self::default())));
            if *found == id {
                return Cow::Borrowed(bytes);
            }
            list = rest;
        }
        Cow::Owned(encode())
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::{CustomForms, FORMS_MAX, FormId};

    #[test]
    fn forms_within_the_limit_are_encoded_once() {
        let (forms, calls) = (CustomForms::default(), Cell::new(0));
        for id in (0..=FORMS_MAX as u8).cycle().take(2 * (FORMS_MAX + 1)) {
            let encode = || {
                calls.set(calls.get() + 1);
                vec![id].into()
            };
            assert_eq!(forms.get(FormId([id; 16]), encode)[..], [id]);
        }
        assert_eq!(calls.get(), FORMS_MAX + 2);
    }
}
