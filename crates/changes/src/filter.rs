//! Filters such as `org=eq.7,done=not.is.true`.
//!
//! Invariant: a column or a value is only text here. `waxwing._filter_sql` quotes both.

use serde::{Deserialize, Serialize};

const FILTER_LEN_MAX: usize = 1 << 10;
const VALUES_MAX: usize = 100;
const OPERATORS: &str =
    "eq, neq, lt, lte, gt, gte, in, is, isdistinct, like, ilike, match or imatch";
/// The length of a regular expression times its counted repetitions.
const REGEX_SIZE_MAX: usize = 4_096;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Operator {
    Eq,
    Neq,
    Lt,
    Lte,
    Gt,
    Gte,
    In,
    Is,
    IsDistinct,
    Like,
    Ilike,
    Match,
    Imatch,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) struct Condition {
    pub(crate) column: String,
    pub(crate) negated: bool,
    pub(crate) operator: Operator,
    /// `None` is NULL.
    pub(crate) values: Vec<Option<String>>,
}

pub(crate) fn parse(filter: &str) -> Result<Vec<Condition>, String> {
    if filter.len() > FILTER_LEN_MAX {
        return Err("a filter has 1 KiB at most; use several bindings".to_owned());
    }
    let (mut conditions, mut rest) = (Vec::new(), filter.trim_start());
    while !rest.is_empty() {
        let (condition, after) =
            condition(rest).map_err(|what| format!("the filter {filter:?} {what}"))?;
        conditions.push(condition);
        rest = after.trim_start();
    }
    Ok(conditions)
}

/// Returns the first condition, and the text after its comma.
fn condition(text: &str) -> Result<(Condition, &str), String> {
    let malformed = || "needs the form column=operator.value, such as id=eq.7".to_owned();
    let (column, rest) = text.split_once('=').ok_or_else(malformed)?;
    let negated = rest.trim_start().strip_prefix("not.");
    let (name, rest) = negated.unwrap_or(rest).split_once('.').ok_or_else(malformed)?;
    let operator = serde_json::from_value(name.trim().into())
        .map_err(|_| format!("has the operator {name:?}; use {OPERATORS}"))?;
    let (values, rest) = if operator == Operator::In {
        list(rest)?
    } else if let Some((value, rest)) = quoted(rest)? {
        (vec![Some(value)], rest)
    } else {
        let (value, rest) = rest.split_at(unquoted_len(rest));
        let is_null = operator == Operator::IsDistinct && value == "null";
        (vec![(!is_null).then(|| value.to_owned())], rest)
    };
    let first = values[0].as_deref().unwrap_or_default();
    let escapes = first.len() - first.trim_end_matches('\\').len();
    match operator {
        Operator::Is if !matches!(first, "null" | "true" | "false" | "unknown") => {
            return Err("needs null, true, false or unknown after is".to_owned());
        }
        Operator::Like | Operator::Ilike if escapes % 2 == 1 => {
            return Err("has a pattern that ends with a single \\".to_owned());
        }
        Operator::Match | Operator::Imatch => check_regex(first)?,
        _ => {}
    }
    let rest = match rest.trim_start() {
        "" => "",
        rest => rest.strip_prefix(',').ok_or("needs a comma between its conditions")?,
    };
    let column = column.trim().to_owned();
    Ok((Condition { column, negated: negated.is_some(), operator, values }, rest))
}

/// Refuses the regular expressions that PostgreSQL expands to a large automaton, or runs by
/// backtracking. The time limit of a check bounds all others.
fn check_regex(regex: &str) -> Result<(), &'static str> {
    let (mut of_groups, mut of_atoms, mut characters) = (1_usize, 1, regex.char_indices());
    while let Some((at, character)) = characters.next() {
        let (before, rest) = regex.split_at(at);
        // `\c` takes the next character, and so could hide a back reference.
        let is_reference = character == '\\'
            && characters.next().is_some_and(|(_, next)| matches!(next, '0'..='9' | 'c'));
        let is_extension = rest.starts_with("(?") && !rest.starts_with("(?:");
        if is_reference || is_extension || regex.starts_with("***") {
            return Err("has a back reference, a lookaround, \\c or an option; remove it");
        }
        // PostgreSQL turns `(x)+` into `x*(x)`, and `(x){1,}` likewise.
        if character == '+' && before.ends_with(')') {
            of_groups = of_groups.saturating_mul(2);
        }
        if let Some((bounds, _)) = rest.strip_prefix('{').and_then(|it| it.split_once('}')) {
            let most = bounds.split(',').filter_map(|it| it.parse().ok()).fold(1, usize::max);
            let count = most.saturating_add(bounds.ends_with(',').into());
            if before.ends_with(')') {
                of_groups = of_groups.saturating_mul(count);
            } else {
                of_atoms = of_atoms.max(count);
            }
        }
    }
    if regex.len().saturating_mul(of_groups).saturating_mul(of_atoms) > REGEX_SIZE_MAX {
        return Err("repeats too much; replace a large {m,n}, or + after a group, by *");
    }
    Ok(())
}

/// Older clients don't quote. So a comma ends a value only if a condition follows.
fn unquoted_len(text: &str) -> usize {
    let begins_condition =
        |at: &usize| text[at + 1..].split(',').take(1).any(|it| it.contains('='));
    text.match_indices(',').map(|(at, _)| at).find(begins_condition).unwrap_or(text.len())
}

/// Returns the value in double quotes with which the text begins, and the text after it.
fn quoted(text: &str) -> Result<Option<(String, &str)>, String> {
    let Some(inside) = text.strip_prefix('"') else { return Ok(None) };
    let (mut value, mut characters) = (String::new(), inside.chars());
    while let Some(character) = characters.next() {
        match character {
            '"' => return Ok(Some((value, characters.as_str()))),
            '\\' => value.extend(characters.next()),
            other => value.push(other),
        }
    }
    Err("has no closing quote".to_owned())
}

fn list(text: &str) -> Result<(Vec<Option<String>>, &str), String> {
    let malformed = || "needs a list after in, such as id=in.(1,2)".to_owned();
    let (mut values, mut rest) = (Vec::new(), text.strip_prefix('(').ok_or_else(malformed)?);
    while values.len() < VALUES_MAX {
        let (value, after) = match quoted(rest.trim_start())? {
            Some(quoted) => quoted,
            None => {
                let (value, after) = rest.split_at(rest.find([',', ')']).ok_or_else(malformed)?);
                (value.trim().to_owned(), after)
            }
        };
        values.push(Some(value));
        if let Some(after) = after.trim_start().strip_prefix(')') {
            return Ok((values, after));
        }
        rest = after.trim_start().strip_prefix(',').ok_or_else(malformed)?;
    }
    Err(format!("has more than {VALUES_MAX} values in a list; use several bindings"))
}

#[cfg(test)]
mod tests {
    use super::parse;

    #[test]
    fn values_stay_text() {
        for (filter, expected) in [
            ("", ""),
            ("a=eq.1.5,b=not.is.true", r#"a Eq [Some("1.5")]; b !Is [Some("true")]"#),
            ("a=eq.Smith, John, b=gt.2", r#"a Eq [Some("Smith, John")]; b Gt [Some("2")]"#),
            (r#"a=like."%,b=\"\\""#, "pattern that ends"),
            (r#"a=eq."x,b=\"\\""#, r#"a Eq [Some("x,b=\"\\")]"#),
            (r#"a=in.(1, "),",é)"#, r#"a In [Some("1"), Some("),"), Some("é")]"#),
            ("a=isdistinct.null", "a IsDistinct [None]"),
            (r#"a=isdistinct."null""#, r#"a IsDistinct [Some("null")]"#),
            ("a=eq.'; DROP TABLE t", r#"a Eq [Some("'; DROP TABLE t")]"#),
            ("a=eq.", r#"a Eq [Some("")]"#),
            ("a", "needs the form"),
            ("a=fts.x", "has the operator"),
            ("a=imatch.^(?:x|y){2,8}$", r#"a Imatch [Some("^(?:x|y){2,8}$")]"#),
            (r"a=match.\(?\\1", r#"a Match [Some("\\(?\\\\1")]"#),
            (r"a=match.(x*)\1", "back reference"),
            ("a=match.(?x)(x) {255}", "an option"),
            ("a=match.((x{9}){9}){9}", "repeats too much"),
            ("a=match.^(x+)+(y)+$", r#"a Match [Some("^(x+)+(y)+$")]"#),
            (&format!("a=match.{}x{}", "(".repeat(9), ")+".repeat(9)), "repeats too much"),
            (&format!("a=match.{}x{}", "(".repeat(9), "){1,}".repeat(9)), "repeats too much"),
            ("a=is.1", "needs null"),
            ("a=in.(1", "needs a list"),
            (r#"a=eq."x"#, "no closing quote"),
            (r#"a=eq."x"y"#, "needs a comma"),
            (&format!("a=in.({}1)", "1,".repeat(100)), "more than 100"),
        ] {
            match parse(filter) {
                Ok(conditions) => {
                    let shown = conditions.iter().map(|it| {
                        let not = if it.negated { "!" } else { "" };
                        format!("{} {not}{:?} {:?}", it.column, it.operator, it.values)
                    });
                    assert_eq!(shown.collect::<Vec<_>>().join("; "), expected);
                }
                Err(error) => assert!(!expected.is_empty() && error.contains(expected), "{error}"),
            }
        }
    }
}
