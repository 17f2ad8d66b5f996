//! An administrator's order that is read means the same when it is written again, and no bytes are
//! an order to accept a loss unless they say so.

use byzantine_recovery::{Order, OrderKind};

pub(super) fn check(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    for kind in OrderKind::ALL {
        let read = [
            Order::parse(kind, &text),
            Order::of_command(kind, &text, false),
        ];
        for order in read.into_iter().flatten() {
            assert_eq!(Order::parse(kind, &order.to_text()), Some(order));
            assert_eq!(
                order.to_command().contains("accept-loss"),
                text.contains("accept-loss")
            );
        }
    }
}
