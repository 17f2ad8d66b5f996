//! The doctor finds timers that are not agreed in an idle period.

use super::{doctor, kinds, project};

/// Like a scheduler, it checks the clock whenever its timer fires.
const APP: &str = r#"
use IO::Socket::INET;
my $server = IO::Socket::INET->new(LocalAddr => "127.0.0.1:$ENV{PORT}", Listen => 9, ReuseAddr => 1);
my ($order, $last) = ("none", 0);
$server->timeout(0.5);
while (1) {
    if ($order eq "open" && time > $last + 1) {
        $order = "settled";
        open(my $file, ">>", "settled");
        print $file "order";
    }
    my $client = $server->accept or next;
    my $head = do { local $/ = "\r\n\r\n"; <$client> } or next;
    read($client, my $body, $1) if $head =~ /content-length: (\d+)/i;
    $order = "open" if $head =~ m{^POST /order} && $order eq "none";
    my $text = $head =~ m{^GET /order} ? $order : $head =~ m{^GET /clock} ? time : "";
    print $client "HTTP/1.0 200 OK\r\n\r\n", $head =~ /^HEAD/ ? "" : $text;
    $last = time;
}
"#;

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn a_timer_is_a_problem_but_the_time_that_passes_is_none() {
    let (project, requests) = (project(), ["POST /order", "GET /order", "GET /clock"]);
    project.write("project/app.pl", APP);
    let options = "--output=json --idle=4s --state=memory";
    let ran = doctor(&project, options, &requests, &["perl", "app.pl"])
        .output()
        .unwrap();
    let report: serde_json::Value = serde_json::from_slice(&ran.stdout).unwrap();
    assert_eq!(
        kinds(&report["findings"]),
        ["timer GET /order"],
        "{report:#}"
    );
    assert_eq!(kinds(&report["warnings"]), ["timer -"]);
    assert_eq!(report["warnings"][0]["path"], "settled");
    assert_eq!(ran.status.code(), Some(1));
}
