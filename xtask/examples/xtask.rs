//! The program of `cargo xtask`. It is an example, because `cargo install --git` allows one binary
//! in a repository.

fn main() -> std::process::ExitCode {
    xtask::main()
}
