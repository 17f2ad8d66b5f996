//! All schedules of one configuration.

use super::{Schedule, ScheduleError};
use crate::error::ProofError;
use crate::text::Lines;

/// The most schedules of one service.
pub const MAX_SCHEDULES: usize = 32;

/// Schedules with distinct names, in the order of their names.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Schedules(Vec<Schedule>);

impl Schedules {
    /// Takes them in any order.
    ///
    /// # Errors
    /// [`ScheduleError::TooMany`] or [`ScheduleError::Duplicate`].
    pub fn new(mut all: Vec<Schedule>) -> Result<Self, ScheduleError> {
        let (count, limit) = (all.len(), MAX_SCHEDULES);
        if count > limit {
            return Err(ScheduleError::TooMany { count, limit });
        }
        all.sort_by(|one, other| one.name.cmp(&other.name));
        match all.windows(2).find(|pair| pair[0].name == pair[1].name) {
            Some(pair) => Err(ScheduleError::Duplicate(pair[0].name.clone())),
            None => Ok(Self(all)),
        }
    }

    /// Whether there is none.
    pub const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Each of them.
    pub fn iter(&self) -> impl Iterator<Item = &Schedule> {
        self.0.iter()
    }

    /// The one with this name.
    pub fn get(&self, name: &str) -> Option<&Schedule> {
        self.iter().find(|it| it.name == name)
    }

    /// Reads the `schedule` lines that come next.
    pub(crate) fn read(lines: &mut Lines<'_>) -> Result<Self, ProofError> {
        let mut all: Vec<Schedule> = Vec::new();
        while lines.rest().starts_with("schedule ") {
            let next = lines.parsed("schedule", Schedule::parse)?;
            if all.len() == MAX_SCHEDULES || all.last().is_some_and(|it| it.name >= next.name) {
                return Err(lines.error("at most 32 schedules, with ascending names"));
            }
            all.push(next);
        }
        Ok(Self(all))
    }
}
