//! The characters that act on a terminal. Text of clients reaches a person only without them.

/// Whether the character can move the cursor, begin a command, or reverse the text after it.
pub fn is_control(character: char) -> bool {
    character.is_control()
        || matches!(character, '\u{200e}'..='\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}
