//! The paths that the slow steps depend on. A list has beginnings of paths, separated by spaces.

/// A change here can affect each slow step.
pub(crate) const ALL_STEPS: &str = "Cargo. .cargo/ .ci/ xtask/ scripts/checks/ scripts/bench/ \
    scripts/requirements.txt testdata/app-variable.json testdata/tokens/";

pub(super) const SERVER: &str = "src/ crates/ proto/";

/// The packages, and the programs that use them. Some checks run the code of the recipes.
pub(super) const CLIENTS: &str = "clients/ examples/ docs/recipes/";

/// The releases that some steps compare the program with.
pub(super) const RELEASES: &str = "testdata/released/";

/// The files that install and start nodes.
pub(super) const DEPLOYMENT: &str = "scripts/deploy/ scripts/packages/ scripts/compose-access.sh \
    Dockerfile .dockerignore docker-compose.yml docs/production.md";
