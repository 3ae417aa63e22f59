//! Orders the results of a search.

use std::collections::BTreeMap;

/// The results that each kind of search contributes to the ranking.
pub const CANDIDATES: usize = 50;

/// Joins two rankings by reciprocal rank fusion, which needs no common scale of their scores.
pub fn fuse<T: Ord>(rankings: [Vec<T>; 2], most: usize) -> Vec<T> {
    /// It is small, so the best passage of one ranking beats those that are mediocre in both.
    const FIRST_RANK: usize = 3;
    /// The first ranking wins a tie: a match of words is certain, but some vector is always the nearest.
    const WEIGHTS: [f32; 2] = [1.01, 1.0];
    let mut scores = BTreeMap::new();
    for (ranking, weight) in rankings.into_iter().zip(WEIGHTS) {
        for (id, rank) in ranking.into_iter().zip(FIRST_RANK..) {
            *scores.entry(id).or_default() += weight / rank as f32;
        }
    }
    best(scores.into_iter(), most)
}

/// The items with the highest scores, best first.
pub fn best<T: Ord>(scores: impl Iterator<Item = (T, f32)>, most: usize) -> Vec<T> {
    let order = |a: &(T, f32), b: &(T, f32)| b.1.total_cmp(&a.1).then(a.0.cmp(&b.0));
    let mut scores = Vec::from_iter(scores);
    if scores.len() > most {
        scores.select_nth_unstable_by(most, order);
        scores.truncate(most);
    }
    scores.sort_by(order);
    scores.into_iter().map(|(id, _)| id).collect()
}
