#!/bin/sh
# A RUSTC_WRAPPER with which `cargo check` works for macOS on other systems. The crate libproc
# generates its bindings from Apple's SDK, and has a copy of them for its documentation.
if [ "${CARGO_PKG_NAME:-}" = libproc ]; then
    exec "$@" --cfg docsrs
fi
exec "$@"
