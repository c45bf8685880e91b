//! The macro that turns the list of limits into the struct `Limits`, its settings and its values.

use std::time::Duration;

/// Declares all limits. An entry has these parts:
///
/// | Part | Meaning |
/// | --- | --- |
/// | `name: type = default` | the field of `Limits` |
/// | `unit` | the unit in the status; a time is in `ms` |
/// | `about`, `at_limit` | what the limit bounds, and what happens when it is reached |
/// | `setting` | the form and range of `limits.NAME`; see `setting!` |
/// | `needs_restart` | SIGHUP does not apply a new value |
///
/// An entry ends after `about` if another setting writes its field.
macro_rules! limits {
    ($(
        $name:ident: $type:ty = $default:expr, unit $unit:literal, about $about:literal
        $(, at_limit $at_limit:literal, setting $form:ident $range:tt $($restart:ident)?)?;
    )+) => {
        /// Limits of a node. Sizes are in bytes. SIGHUP replaces the complete struct, but some
        /// modules keep the old value of a limit. `Key::reload` lists these limits.
        #[derive(Debug, Clone, PartialEq, Eq)]
        pub struct Limits {$(
            #[doc = concat!($about $(, " At the limit: ", $at_limit)?)]
            pub $name: $type,
        )+}

        impl Default for Limits {
            fn default() -> Self {
                Self { $($name: $default),+ }
            }
        }

        impl Limits {
            /// The name, the value and the unit of each limit.
            pub fn values(&self) -> Vec<(&'static str, u64, &'static str)> {
                vec![$((stringify!($name), declare::Amount::to_u64(self.$name), $unit)),+]
            }
        }

        pub(crate) const KEYS: &[$crate::keys::Key] = &[$($({
            let (shape, set, get): declare::Setting = declare::setting!($name, $form $range);
            $crate::keys::Key::limit(stringify!($name), shape, $about, $at_limit, set, get)
                $(.$restart())?
        },)?)+];
    };
}

/// The placeholder of a setting in help texts, and the functions that set and show its value.
pub(super) type Setting = (
    &'static str,
    fn(&mut crate::Config, &crate::value::Value) -> Result<(), crate::value::InvalidValue>,
    fn(&crate::Config) -> toml::Value,
);

/// The [`Setting`] for each form of a value. The range must fit into the type of the field.
macro_rules! setting {
    ($name:ident, count($range:expr)) => {
        (
            "N",
            |c, v| v.count($range).map(|n| c.limits.$name = n as _),
            |c| toml::Value::Integer(c.limits.$name as i64),
        )
    };
    ($name:ident, size($range:expr)) => {
        (
            "SIZE",
            |c, v| v.size($range).map(|n| c.limits.$name = $crate::table::to_usize(n)),
            |c| $crate::table::size(c.limits.$name),
        )
    };
    ($name:ident, time($range:expr)) => {
        (
            "TIME",
            |c, v| v.duration($range).map(|time| c.limits.$name = time),
            |c| $crate::table::duration(c.limits.$name),
        )
    };
    ($name:ident, size_and_age($sizes:expr, $age:ident: $ages:expr)) => {
        (
            "SIZE [TIME]",
            |c, v| {
                let (bytes, age) = v.size_and_age($sizes, $ages)?;
                c.limits.$name = $crate::table::to_usize(bytes);
                c.limits.$age = age.unwrap_or(c.limits.$age);
                Ok(())
            },
            |c| {
                let bytes = $crate::value::show_size(c.limits.$name as u64);
                format!("{bytes} {}", $crate::value::show_duration(c.limits.$age)).into()
            },
        )
    };
}

pub(super) use {limits, setting};

/// The type of a limit.
pub(super) trait Amount {
    /// The number in the status.
    fn to_u64(self) -> u64;
}

impl Amount for usize {
    fn to_u64(self) -> u64 {
        self as u64
    }
}

impl Amount for u32 {
    fn to_u64(self) -> u64 {
        self.into()
    }
}

impl Amount for Duration {
    fn to_u64(self) -> u64 {
        u64::try_from(self.as_millis()).unwrap_or(u64::MAX)
    }
}
