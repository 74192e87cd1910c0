//! PostgreSQL's hash of a text, which is Bob Jenkins's lookup3. Applications make the keys of advisory locks with it.

use crate::function::{Function, scalar};
use crate::types::{INT4, INT8, TEXT};

pub(crate) static FUNCTIONS: &[Function] = &[
    scalar("hashtext", &[TEXT], INT4, |call| Ok((hash(call.text(0)?.as_bytes(), 0) as i32).into())),
    scalar("hashtextextended", &[TEXT, INT8], INT8, |call| {
        Ok((hash(call.text(0)?.as_bytes(), call.int(1)? as u64) as i64).into())
    }),
];

const BLOCK_BYTES: usize = 12;

fn hash(bytes: &[u8], seed: u64) -> u64 {
    let mut state = [0x9e37_79b9_u32.wrapping_add(bytes.len() as u32).wrapping_add(3_923_095); 3];
    if seed != 0 {
        add(&mut state, [(seed >> 32) as u32, seed as u32, 0]);
        mix(&mut state);
    }
    let (blocks, rest) = bytes.as_chunks::<BLOCK_BYTES>();
    for block in blocks {
        add(&mut state, words(block));
        mix(&mut state);
    }
    let mut last = [0; BLOCK_BYTES];
    last[..rest.len()].copy_from_slice(rest);
    let [first, second, third] = words(&last);
    add(&mut state, [first, second, third << 8]);
    for (step, bits) in [14, 11, 25, 16, 4, 14, 24].into_iter().enumerate() {
        let (changed, other) = ((step + 2) % 3, state[(step + 1) % 3]);
        state[changed] = (state[changed] ^ other).wrapping_sub(other.rotate_left(bits));
    }
    u64::from(state[1]) << 32 | u64::from(state[2])
}

fn words(block: &[u8; BLOCK_BYTES]) -> [u32; 3] {
    std::array::from_fn(|index| u32::from_le_bytes(block.as_chunks().0[index]))
}

fn add(state: &mut [u32; 3], words: [u32; 3]) {
    state.iter_mut().zip(words).for_each(|(part, word)| *part = part.wrapping_add(word));
}

fn mix(state: &mut [u32; 3]) {
    for (step, bits) in [4, 6, 8, 16, 19, 4].into_iter().enumerate() {
        let [changed, next, previous] = [step % 3, (step + 1) % 3, (step + 2) % 3];
        state[changed] = state[changed].wrapping_sub(state[previous]) ^ state[previous].rotate_left(bits);
        state[previous] = state[previous].wrapping_add(state[next]);
    }
}
