//! Generates the table of settings in `docs/reference/local-services.md`, and checks its fields.

use std::fmt::Write as _;
use std::fs;
use std::path::Path;

use byzantine_resource::CONFIRM_CONVERSION_ANNOTATION;

use super::{Condition, Form, Restart, SETTINGS, Setting, names};

const REGENERATE: &str = "BYZANTINE_REWRITE=1 cargo test -p byz --lib reference";

#[test]
fn the_reference_matches_the_settings() {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/reference/local-services.md");
    let page = fs::read_to_string(&file).unwrap();
    let start =
        format!("<!-- Generated from cli/src/local/settings.rs. Run `{REGENERATE}` to update. -->");
    let (before, rest) = page.split_once(&start).unwrap();
    let (_, after) = rest.split_once("|\n\n").unwrap();
    let current = format!("{before}{start}\n\n{}\n{after}", table());
    if std::env::var_os("BYZANTINE_REWRITE").is_some() {
        fs::write(&file, &current).unwrap();
    }
    let is_current = fs::read_to_string(&file).unwrap() == current;
    assert!(
        is_current,
        "{} is out of date; run `{REGENERATE}`",
        file.display()
    );
}

#[test]
fn each_setting_has_its_own_field_of_the_manifest() {
    let schema = byzantine_resource::json_schema();
    for setting in SETTINGS {
        let exists = match names(setting.field)[..] {
            ["metadata", "annotations", name] => name == CONFIRM_CONVERSION_ANNOTATION,
            ref path => path
                .iter()
                .try_fold(&schema, |it, name| it["properties"].get(name))
                .is_some(),
        };
        assert!(exists, "a manifest has no {}", setting.field);
        assert_eq!(Setting::of_field(setting.field).unwrap().flag, setting.flag);
    }
}

fn table() -> String {
    let mut table =
        "| Option | Manifest field | If a restart omits it | Kept with `-f` |\n|---|---|---|---|\n"
            .to_owned();
    for setting in SETTINGS {
        let (flag, field) = (setting.flag, setting.field);
        let adds = (setting.form == Some(Form::Additive)).then_some(" (added to)");
        let with_manifest = match setting.restart {
            Restart::Forgotten | Restart::Recorded | Restart::UntilReconfigured => "No",
            _ => "Yes",
        };
        let (adds, omitted) = (adds.unwrap_or_default(), omitted(setting));
        writeln!(
            table,
            "| `{flag}` | `{field}`{adds} | {omitted} | {with_manifest} |"
        )
        .unwrap();
    }
    table
}

fn omitted(setting: &Setting) -> String {
    let rule = match setting.restart {
        Restart::Forgotten => return "Default".to_owned(),
        Restart::Recorded | Restart::Always | Restart::UntilReset => String::new(),
        Restart::UntilReconfigured => "; default with `--reconfigure`".to_owned(),
        Restart::UntilAllowed => {
            " with `Provided` determinism, until `--outbound-replays allow`".to_owned()
        }
        Restart::UntilFalse => format!(" until `{}=false`", setting.flag),
        Restart::WhileBounded => ", and used while the history is bounded,".to_owned(),
    };
    let condition = setting.condition.map_or("", |it| match it {
        Condition::Directory => " with `Directory` state",
        Condition::Readers => " while the service has readers",
        Condition::SameState => " unless `--state` names a type that no switch can reach",
        Condition::SameSize => " unless another size is given",
    });
    let reset = setting.reset.map(|flag| format!(" until `{flag}`"));
    format!("Kept{condition}{rule}{}", reset.unwrap_or_default())
}
