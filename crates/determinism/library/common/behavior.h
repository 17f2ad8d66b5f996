// Generated from crates/behavior. Run `BYZANTINE_REWRITE=1 cargo test -p byzantine-behavior` to update.
#pragma once

/// Whether a behavior version has a feature.
#define HAS(behavior, feature) ((behavior) >= (feature))

#define CLOCK_WAITS 2 // A loop or a sleep that waits for the wall clock ends.
#define AGREED_FILES 2 // File times, inode numbers and free space are the same on every replica.
#define SECONDARY_THREADS 2 // Secondary threads have their own stream of random bytes.
#define ALL_READS 2 // The library notices requests and random devices in every kind of read.
#define PYTHON_ADDRESSES 2 // Python's objects have the same addresses on every replica.
#define AGREED_TIMING 2 // `spec.app.agreedTiming` is available.
#define LAUNCHER 2 // The launcher serves Go and static programs on x86-64.
#define AGREED_MACHINE 3 // Every app sees the same host name and port, and under `byz run` the same process ID.
#define RUNTIME_GENERATORS 3 // The random numbers of the JVM, .NET and C++, and Rust's hash seeds, follow the request.
#define RANDOM_PER_LENGTH 3 // Draws of different lengths have separate streams of random bytes.
#define TIMER_THREADS 3 // A thread that runs on a timer does not shift a request's random numbers.
#define EARLY_GO 3 // The launcher serves Go 1.19 to 1.21.
#define GO_TIMES 6 // Go compares agreed times.
#define STEADY_CLOCK 6 // The processor's speed does not move the wall clock.
#define AGREED_MONOTONIC 6 // With agreed timing, the monotonic clock has the same value on every replica.
#define TEMPORARY_NAMES 6 // Temporary files have the same names on every replica.
#define ALL_DEVICES 6 // A random device gives agreed bytes however it is opened, also in a chroot.
#define DRIFT_CAUSES 6 // The library reports why a response may depend on the machine.
#define ARM64_LAUNCHER 7 // The launcher serves Go and static programs on arm64.
#define GO_FIPS 7 // Go 1.26 can use `crypto/rand` in FIPS 140-3 mode.
#define UNBUFFERED_PYTHON 8 // `byz run` sets `PYTHONUNBUFFERED`, so what a Python app prints appears at once.
#define HASH_SEEDS 8 // The order of a new Rust `HashMap` does not depend on which thread of a pool reads the request.
#define ALL_OPENSSL 8 // A copy of OpenSSL that the app loads while it runs, as from a Python wheel, draws agreed bytes.
#define MICROSECOND_CLOCK 9 // The wall clock has microseconds.
#define REFUSED_DIRECT_CALLS 9 // Connections to other services fail, unless `spec.outbound.direct` is `Allow`.
#define LOOPBACK_PORT 9 // The app's port is bound to the loopback address.
#define FRESH_TMP 9 // In a pod, `/tmp` is empty at each start of the app's container.
#define READ_ONLY_OUTSIDE 9 // Under `byz run`, repositories and files outside the project are read-only.
#define UPSTREAM_HOSTS 9 // Each upstream has a loopback address of its own, which `no_proxy` lists.
#define AGREED_TIMERS 9 // The timers of Node.js, CPython and the JVM follow the agreed time.
