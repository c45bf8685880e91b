//! Hexadecimal text without an allocation or a formatter, for the path of each request.

use std::ops::Deref;

/// 16 bytes as 32 hexadecimal digits in lower case.
#[derive(Debug, Clone, Copy)]
pub struct Hex([[u8; 2]; 16]);

impl Hex {
    pub fn of(bytes: [u8; 16]) -> Self {
        let digit = |value: u8| b"0123456789abcdef"[usize::from(value & 15)];
        Self(bytes.map(|byte| [digit(byte >> 4), digit(byte)]))
    }
}

impl Deref for Hex {
    type Target = str;

    fn deref(&self) -> &str {
        std::str::from_utf8(self.0.as_flattened()).expect("digits are ASCII")
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::Hex;

    proptest! {
        #[test]
        fn digits_equal_those_of_the_formatter(number: u128) {
            prop_assert_eq!(&*Hex::of(number.to_be_bytes()), format!("{number:032x}"));
        }
    }
}
