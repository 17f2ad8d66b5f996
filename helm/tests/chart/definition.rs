//! The chart installs the definition that the operator's types give, through a link to it.

use byzantine_chart::files;

const INSTALLED: &str = "helm/byzantine-operator/files/crds/byzantineservices.byzantine.dev.yaml";

#[test]
fn the_template_finds_where_labels_belong() {
    let metadata = files::text(INSTALLED).matches("\nmetadata:\n").count();
    assert_eq!(
        metadata, 1,
        "the chart's template puts labels after the one `metadata:`"
    );
}

/// Above this, `kubectl apply` cannot keep the definition in its annotation.
const ANNOTATION_LIMIT: usize = 262_144;

#[test]
fn the_definition_fits_client_side_apply() {
    let length = files::text(INSTALLED).len();
    assert!(length < ANNOTATION_LIMIT, "{length} bytes");
}
