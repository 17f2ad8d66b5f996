//! The preloaded library in real processes, on three C libraries and in three runtimes.
//!
//! Tests that need more than a C compiler are ignored by default. `cargo xtask ci` runs them, and
//! `.ci/run` installs what they need.

mod devices;
mod files;
mod fresh_tmp;
mod hash_seeds;
mod identity;
mod jail;
mod libc;
mod loading;
mod machine;
mod monotonic;
mod outbound;
mod parsers;
mod processes;
mod receiving;
mod replica;
mod runtimes;
mod temporary;
mod threads;
mod timing;
mod upstreams;
mod waiting;
mod workers;

/// Makes a test for each C library from each of the given functions.
macro_rules! on_each_libc {
    ($($test:ident),+ $(,)?) => {
        mod host {
            $(#[test]
            fn $test() {
                super::$test(crate::libc::Libc::Host);
            })+
        }
        mod old_glibc {
            $(#[test]
            #[ignore = "needs glibc 2.28; `cargo xtask ci` runs it"]
            fn $test() {
                super::$test(crate::libc::Libc::OldGlibc);
            })+
        }
        mod musl {
            $(#[test]
            #[ignore = "needs musl-gcc; `cargo xtask ci` runs it"]
            fn $test() {
                super::$test(crate::libc::Libc::Musl);
            })+
        }
    };
}
pub(crate) use on_each_libc;
