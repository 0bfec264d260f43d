//! A hostile peer of the multiplexer, which arbitrary bytes steer. A test and the fuzz target `mesh` share it.
//!
//! Each four bytes are a step: a frame or raw bytes from the peer, or a call of a stream's handle. No script may cause a
//! panic, an invalid output, or an excess over the limits of a non-member.

use std::task::{Poll, Waker};

use super::frame::{self, BODY_BYTES_MAX, KINDS};
use super::multiplexer::{Limits, Multiplexer};

/// Runs a script, and returns the number of messages received.
pub fn run(script: &[u8]) -> usize {
    let Some((&role, mut script)) = script.split_first() else {
        return 0;
    };
    let peer = [Limits::MEMBER, Limits::NON_MEMBER, Limits::LISTENER][usize::from(role % 3)];
    let (mut victim, waker) = (Multiplexer::new(peer), Waker::noop());
    let (mut input, mut handles, mut received) = (Vec::new(), Vec::new(), 0);
    while let Some((&[step, choice, stream, size], rest)) = script.split_first_chunk() {
        script = rest;
        let (id, size) = (u64::from(stream % 4), usize::from(size));
        let mut body = vec![choice; [0, 8, 8, size * size][size % 4]];
        match (step % 32, handles.contains(&id)) {
            (0, _) => input.extend(script.split_off(..size).unwrap_or_default()),
            (1..=3, _) if peer == Limits::LISTENER => handles.extend(victim.open(vec![choice])),
            (4..=7, true) => _ = victim.poll_send(id, &mut body, waker),
            (8..=13, true) => {
                if let Poll::Ready(Ok(Some(message))) = victim.poll_receive(id, waker) {
                    assert!(peer != Limits::NON_MEMBER || message.len() <= 4 << 10);
                    received += 1;
                }
            }
            (14, true) => {
                handles.retain(|handle| *handle != id);
                victim.release(id, (choice < 128).then_some(body));
            }
            (15..=18, _) => transmit(&mut victim, size),
            _ => {
                body.truncate(BODY_BYTES_MAX);
                frame::write(
                    &mut input,
                    KINDS[usize::from(choice) % KINDS.len()],
                    id,
                    &body,
                );
            }
        }
        let mut opened = Vec::new();
        if victim.receive(&mut input, &mut opened).is_err() {
            input.clear(); // A connection would close. Going on reaches more states.
        }
        for (id, _) in opened {
            assert!(!handles.contains(&id), "a stream has two handles");
            handles.push(id);
        }
        assert!(peer != Limits::NON_MEMBER || handles.len() <= 1);
        assert!(input.len() < 2 * BODY_BYTES_MAX);
    }
    transmit(&mut victim, usize::MAX);
    victim.close();
    assert!(
        handles
            .iter()
            .all(|id| victim.poll_receive(*id, waker).is_ready())
    );
    received
}

fn transmit(victim: &mut Multiplexer, bytes: usize) {
    let mut output = Vec::new();
    victim.transmit(&mut output, bytes);
    let mut rest = &output[..];
    while frame::read(&mut rest).unwrap().is_some() {}
    assert!(rest.is_empty());
}
