//! The parts of `waxwing dev` that the tests use too.

pub mod postgres;
pub mod proxy;
