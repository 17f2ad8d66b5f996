//! Tests on a real cluster: `cargo xtask e2e` finds the cluster, gives it the images, and runs them.
//! They share one operator, and each leaves nothing behind. A test has the cluster to itself unless
//! `.config/nextest.toml` puts it in the group `cluster`.

mod s10_not_blind;
mod s11_unmodified;
mod s12_launcher;
mod s13_reconfiguration;
mod s14_switch;
mod s15_recovery;
mod s15_several_operators;
mod s16_adoption;
mod s19_operations;
mod s1_from_nothing;
mod s20_release;
mod s21_accountability;
mod s22_banks;
mod s23_app_faults;
mod s24_nodes;
mod s2_conditions;
mod s2_deployment_tools;
mod s3_faults;
mod s4_rollouts;
mod s5_ownership;
mod s6_security;
mod s7_prometheus;
mod s8_bad_input;
mod s9_chart;
