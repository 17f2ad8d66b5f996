//! The chart, and the documents that describe its metrics.

mod definition;
mod metrics_reference;
mod observability;
