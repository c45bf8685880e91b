//! Expands `${NAME}` and `${NAME:-default}` in a value of the application's file.
//!
//! Invariant: errors show no value of a variable, and no variable of Waxwing is read, because these
//! hold its secrets.

pub type Variables<'a> = &'a dyn VariableSource;

pub trait VariableSource {
    fn get(&self, name: &str) -> Option<String>;

    /// Receives each variable that has neither a value nor a default.
    fn report_missing(&self, _name: &str) {}
}

impl<F: Fn(&str) -> Option<String>> VariableSource for F {
    fn get(&self, name: &str) -> Option<String> {
        self(name)
    }
}

/// The values of variables are not expanded again.
pub(super) fn expand(text: &str, variables: Variables<'_>) -> Result<String, String> {
    let (mut expanded, mut rest) = (String::new(), text);
    while let Some((before, after)) = rest.split_once("${") {
        let malformed = || "write a variable as ${NAME} or ${NAME:-default}".to_owned();
        let (inner, after) = after.split_once('}').ok_or_else(malformed)?;
        let (name, default) = inner.split_once(":-").unwrap_or((inner, ""));
        if name.is_empty() || !name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
        {
            return Err(malformed());
        }
        if name.to_ascii_uppercase().starts_with("WAXWING_") {
            return Err(format!("{name} may hold a secret; use a name without WAXWING_"));
        }
        let value = variables.get(name).unwrap_or_default();
        let value = [value.trim(), default].into_iter().find(|it| !it.is_empty());
        let value = value.ok_or_else(|| {
            variables.report_missing(name);
            let example = if name.ends_with("URL") { "https://example.com" } else { "VALUE" };
            format!(
                "the variable {name} is not set; set it for the nodes, or in .env for waxwing dev, such as {name}={example}"
            )
        })?;
        // Addresses are often copied with a slash at their end.
        let value = if after.starts_with('/') { value.trim_end_matches('/') } else { value };
        expanded.extend([before, value]);
        rest = after;
    }
    Ok(expanded + rest)
}

/// What to add to an error about the expanded text.
pub(super) fn advice(text: &str) -> String {
    let names = text.split("${").skip(1).filter_map(|rest| rest.split([':', '}']).next());
    match names.collect::<Vec<_>>().join(" and ") {
        names if !names.is_empty() => format!("; check the value of {names}"),
        _ if text.contains('$') => "; write a variable as ${NAME}".to_owned(),
        _ => String::new(),
    }
}
