//! The instances of a program pass their pages on while they wait.
//!
//! Goal: a new memory equals the image, and a memory that has waited contains exactly what its guest wrote. Method: many guests share
//! few lanes. Each one repeats its writes in a plain copy, and compares the two after every wait.

use super::{swap_out, while_compacting};
use manes_engine::sandbox::memory::{GuestMemory, Lanes};
use manes_system::os::memory::{Image, can_move_pages};
use manes_tests::skipped::{skip, uses_linux};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};
use wasmtime::Result;

const SIZE: usize = 256 << 10;
const WAIT: Duration = Duration::from_millis(4);

/// The second half of the image is a hole in its file.
fn lanes(number: usize, size: usize) -> (Arc<Lanes>, Vec<u8>) {
    let mut content = Vec::from_iter((1..=251).cycle().take(SIZE / 2));
    let folder = env!("CARGO_TARGET_TMPDIR").as_ref();
    let image = Image::new(Some(folder), size, &[(0, &content)]).unwrap();
    content.resize(size, 0);
    (Lanes::with_number(image.into(), number), content)
}

#[expect(unsafe_code, reason = "the test takes the place of compiled code")]
fn bytes(memory: &mut Arc<GuestMemory>, size: usize) -> &mut [u8] {
    // SAFETY: the memory has this size, and cannot wait while it is borrowed.
    unsafe { std::slice::from_raw_parts_mut(memory.start(), size) }
}

async fn wait(memory: &Arc<GuestMemory>, time: Duration) -> Result<()> {
    let call = async {
        sleep(time).await;
        Ok(())
    };
    memory.wait(pin!(call)).await
}

/// Runs `rounds` guests after each other on each of 16 tasks. `written` sees a memory before each wait and before its end.
fn crowd(rounds: usize, written: fn(&mut [u8]) -> Result<()>) -> Result<()> {
    let (lanes, image) = lanes(3, SIZE);
    let runtime = tokio::runtime::Runtime::new()?;
    let tasks = (0..16).map(|task| {
        let (lanes, image) = (lanes.clone(), image.clone());
        runtime.spawn(async move {
            for guest in (task..).step_by(16).take(rounds) {
                let (mut memory, mut expected) = (lanes.memory().await?, image.clone());
                for step in 0..3 {
                    let content = bytes(&mut memory, SIZE);
                    assert!(
                        content == expected,
                        "guest {guest} finds other bytes in step {step}"
                    );
                    for place in (guest % 4099..SIZE)
                        .step_by(997 + (guest * 7 + step) % 9001)
                        .chain([0, SIZE - 1])
                    {
                        expected[place] = (guest + step) as u8;
                        content[place] = expected[place];
                    }
                    written(content)?;
                    match (step, guest % 3) {
                        (2, 0) => {}
                        // Its attempt is cancelled.
                        (2, _) => drop(timeout(WAIT, wait(&memory, WAIT * 100)).await),
                        _ => wait(&memory, WAIT).await?,
                    }
                }
            }
            Ok(())
        })
    });
    Vec::from_iter(tasks)
        .into_iter()
        .try_for_each(|task| runtime.block_on(task)?)
}

#[test]
fn each_guest_finds_only_its_own_data() -> Result<()> {
    crowd(25, |_| Ok(()))
}

#[test]
fn pages_in_swap_are_saved_and_restored() -> Result<()> {
    crowd(3, swap_out)
}

#[test]
fn pages_that_the_kernel_moves_are_saved_and_restored() -> Result<()> {
    while_compacting(|| crowd(800, |_| Ok(())))
}

#[tokio::test(start_paused = true)]
async fn every_combination_of_changed_words_in_a_line_is_saved_and_restored() -> Result<()> {
    let size = 64 << 16;
    let (lanes, image) = lanes(1, size);
    let (mut first, mut expected) = (lanes.memory().await?, image.clone());
    for (number, line) in expected.chunks_mut(64).enumerate() {
        for word in (0..16).filter(|word| number & (1 << word) != 0) {
            line[word * 4 + number / 7 % 4] ^= ((number + word) % 255 + 1) as u8;
        }
    }
    // In the second round, the guest undoes its changes.
    for content in [&expected, &image] {
        bytes(&mut first, size).copy_from_slice(content);
        {
            let mut waiting = pin!(wait(&first, WAIT * 10));
            assert!(timeout(WAIT, &mut waiting).await.is_err());
            let mut second = lanes.memory().await?;
            assert_eq!(is_accessible(&first), !can_move_pages());
            assert!(bytes(&mut second, size) == image);
            bytes(&mut second, size).fill(0xAB);
            tokio::try_join!(waiting, async {
                // The first guest takes the lane back, and this wait is then cancelled.
                drop(timeout(WAIT * 20, wait(&second, WAIT * 100)).await);
                Ok(())
            })?;
        }
        assert!(bytes(&mut first, size) == content);
    }
    Ok(())
}

/// True if the guest could use its memory now.
fn is_accessible(memory: &GuestMemory) -> bool {
    let maps = std::fs::read_to_string("/proc/self/maps").unwrap();
    let start = format!("{:x}-", memory.start().addr());
    maps.lines()
        .any(|line| line.starts_with(&start) && line.contains(" rw"))
}

#[tokio::test(start_paused = true)]
async fn only_a_small_guest_that_waits_loses_its_lane() -> Result<()> {
    if !uses_linux() {
        return Ok(());
    }
    if !can_move_pages() {
        skip("lanes need Linux 5.13");
        return Ok(());
    }
    for (size, loses) in [(SIZE, true), (40 << 20, false)] {
        let (lanes, image) = lanes(1, size);
        let mut first = lanes.memory().await?;
        bytes(&mut first, size).fill(7);
        let second = lanes.memory().await?;
        assert!(is_accessible(&first) && lanes.count() == 2, "it computes");
        drop(second);
        {
            let mut waiting = pin!(wait(&first, WAIT * 10));
            assert!(timeout(WAIT, &mut waiting).await.is_err());
            assert!(bytes(&mut lanes.memory().await?, size) == image);
            assert_eq!((is_accessible(&first), lanes.count()), (!loses, 1));
            waiting.await?;
        }
        assert!(bytes(&mut first, size) == vec![7; size]);
        drop(first);
        sleep(Duration::from_secs(30)).await;
        assert_eq!(lanes.count(), 0, "an idle program keeps pages");
    }
    Ok(())
}
