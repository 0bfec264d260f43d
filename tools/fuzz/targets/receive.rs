//! A fuzz target for the wire protocol: no input causes a panic or exceeds the buffer limits.
//!
//! `.ci/campaign fuzz`
#![no_main]

use std::time::Duration;

use bonsaidb_wire::{Connection, Limits, Side};
use libfuzzer_sys::fuzz_target;

fuzz_target!(|input: &[u8]| {
    let Some((choices, bytes)) = input.split_first_chunk::<4>() else {
        return;
    };
    let side = if choices[0] % 2 == 0 {
        Side::Server
    } else {
        Side::Client
    };
    let limits = Limits {
        body_bytes: 100_000,
        requests: 4,
        ..Limits::new(side)
    };
    let new = |side| Connection::new(side, [0; 16], limits, Duration::ZERO);
    let (mut victim, mut hello) = (new(side), Vec::new());
    if choices[1] % 8 != 0 {
        new(side).transmit(&mut hello);
        victim.receive(&hello, Duration::ZERO).unwrap();
        let _ = victim.request(vec![1; 100], choices[1] % 2 == 0);
    }
    let mut sent = Vec::new();
    for (second, piece) in (1..).zip(bytes.chunks(usize::from(choices[2]) * 16 + 1)) {
        let now = Duration::from_secs(second);
        if victim.receive(piece, now).is_err() || victim.tick(now).is_err() {
            return;
        }
        while let Some(event) = victim.event() {
            if let bonsaidb_wire::Event::Request(id, body) = event {
                victim.respond(id, body, choices[3] % 2 == 0);
                let _ = victim.push(id, vec![2; 100]);
            }
        }
        victim.transmit(&mut sent);
        sent.clear();
        assert!(victim.held_bytes() < 4 * 100_000 + 70_000);
    }
});
