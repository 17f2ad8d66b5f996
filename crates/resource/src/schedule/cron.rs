//! Explains cron expressions to their authors: why one is refused, and what may surprise in one.
//!
//! [`Cron`] alone decides what is valid and what it means.

use byzantine_proof::{Cron, ScheduleError};

use crate::problem::excerpt;

/// One of the five fields.
struct Field {
    name: &'static str,
    lowest: u32,
    highest: u32,
    /// After how many values it starts again.
    period: u32,
    /// The names of its values from the lowest, separated by spaces.
    words: &'static str,
}

const MONTHS: &str = "JAN FEB MAR APR MAY JUN JUL AUG SEP OCT NOV DEC";

const FIELDS: [Field; 5] = [
    Field::new("minute", (0, 59), 60, ""),
    Field::new("hour", (0, 23), 24, ""),
    Field::new("day of the month", (1, 31), 31, ""),
    Field::new("month", (1, 12), 12, MONTHS),
    Field::new("day of the week", (0, 7), 7, "SUN MON TUE WED THU FRI SAT"),
];

const SHORTCUTS: [(&str, &str); 7] = [
    ("@HOURLY", "0 * * * *"),
    ("@DAILY", "0 0 * * *"),
    ("@MIDNIGHT", "0 0 * * *"),
    ("@WEEKLY", "0 0 * * SUN"),
    ("@MONTHLY", "0 0 1 * *"),
    ("@YEARLY", "0 0 1 1 *"),
    ("@ANNUALLY", "0 0 1 1 *"),
];

/// [`Cron::parse`], with an error that names the mistake.
pub(super) fn parse(text: &str) -> Result<Cron, ScheduleError> {
    Cron::parse(text).map_err(|error| match error {
        ScheduleError::Cron { expression, reason } => ScheduleError::Cron {
            expression,
            reason: mistake(&text.to_ascii_uppercase()).unwrap_or(reason),
        },
        other => other,
    })
}

/// Whether a word after five fields continues the expression: it is a weekday or a time zone.
pub(super) fn continues_with(word: &str) -> bool {
    let word = word.to_ascii_uppercase();
    is_zone(&word) || FIELDS[4].value(&word).is_ok()
}

/// What may surprise the author of a valid expression, and the next step.
pub(super) fn surprise(cron: &Cron) -> Option<(String, &'static str)> {
    let fields: Vec<_> = cron.as_str().split(' ').collect();
    if fields[2] != "*" && fields[4] != "*" {
        let why = "neither day field is exactly `*`, so it runs on every day that matches either \
                   of them, and not only on those that match both";
        let next_step = "write `*` in one day field; the app can skip the ticks of other days";
        return Some((why.to_owned(), next_step));
    }
    let why = items(&fields).find_map(|(field, item)| field.uneven_step(item))?;
    let next_step = "list the values that you mean, as in `0,45`; for another interval, let the \
                     app skip some ticks of a more frequent schedule";
    Some((why, next_step))
}

fn items<'a>(fields: &'a [&'a str]) -> impl Iterator<Item = (&'static Field, &'a str)> {
    let fields = FIELDS.iter().zip(fields);
    fields.flat_map(|(field, text)| text.split(',').map(move |item| (field, item)))
}

fn is_zone(word: &str) -> bool {
    let is_region = |(region, _): (&str, &str)| {
        region.len() > 3 && region.bytes().all(|it| it.is_ascii_alphabetic())
    };
    let is_named = matches!(word, "UTC" | "GMT") || word.split_once('/').is_some_and(is_region);
    is_named || word.contains("TZ=")
}

/// The first mistake in an expression in upper case.
fn mistake(text: &str) -> Option<String> {
    let fields: Vec<_> = text.split_ascii_whitespace().collect();
    if fields.iter().any(|it| is_zone(it)) {
        return Some("it names a time zone, but schedules are always in UTC".to_owned());
    }
    if let Some((_, meaning)) = SHORTCUTS.iter().find(|(name, _)| fields == [*name]) {
        return Some(format!(
            "a shortcut must be spelled out, here as `{meaning}`"
        ));
    }
    let count = fields.len();
    if count != FIELDS.len() {
        let extra = (count > 5).then_some(", and seconds and years are not supported");
        let extra = extra.unwrap_or_default();
        return Some(format!("it does not have five fields but {count}{extra}"));
    }
    let mut named = FIELDS.iter().zip(&fields).filter(|(_, it)| **it != "*");
    named.find_map(|(field, text)| {
        let mistake = text.split(',').find_map(|item| field.item(item).err())?;
        Some(format!("in the {}, {mistake}", field.name))
    })
}

impl Field {
    const fn new(name: &'static str, range: (u32, u32), period: u32, words: &'static str) -> Self {
        Self {
            name,
            lowest: range.0,
            highest: range.1,
            period,
            words,
        }
    }

    /// The first value, the last value and the step of an item of a list.
    fn item(&self, item: &str) -> Result<(u32, u32, u32), String> {
        let (values, step) = item.split_once('/').unwrap_or((item, "1"));
        let step = step.parse().ok().filter(|it| (1..100).contains(it));
        let step: u32 = step.ok_or("a step must be a number from 1 to 99")?;
        let has_step = values != item;
        let (from, to) = match values.split_once('-') {
            _ if values == "*" && has_step => return Ok((self.lowest, self.highest, step)),
            _ if values == "*" => return Err("`*` cannot be part of a list".to_owned()),
            _ if values == "?" => return Err("`?` must be written as `*`".to_owned()),
            Some(range) => range,
            None => (values, values),
        };
        let (first, mut last) = (self.value(from)?, self.value(to)?);
        if to == "SUN" && first > 0 {
            last = self.highest;
        }
        let (lowest, end) = (self.lowest, self.lowest + self.period - 1);
        if first > last {
            let end = end.max(first);
            return Err(format!(
                "the range {first}-{last} runs backwards, and must be split into two ranges: \
                 `{first}-{end},{lowest}-{last}`"
            ));
        }
        if has_step && from == values {
            let range = format!("{first}-{}/{step}", self.highest);
            return Err(format!("a step needs a range before it, as in `{range}`"));
        }
        Ok((first, last, step))
    }

    fn value(&self, text: &str) -> Result<u32, String> {
        let mut words = (self.lowest..).zip(self.words.split_ascii_whitespace());
        let by_word = words.find(|(_, it)| *it == text).map(|(value, _)| value);
        let value = by_word.or_else(|| text.parse().ok());
        let (lowest, highest) = (self.lowest, self.highest);
        let value = value.filter(|it| (lowest..=highest).contains(it));
        value.ok_or_else(|| {
            let shown = excerpt(text);
            let names = self.words.split_once(' ').zip(self.words.rsplit_once(' '));
            let names = names.map(|((first, _), (_, last))| format!(" or from {first} to {last}"));
            let names = names.unwrap_or_default();
            format!("`{shown}` is not a value from {lowest} to {highest}{names}")
        })
    }

    /// How the step of an item fails to be the interval between its values.
    fn uneven_step(&self, item: &str) -> Option<String> {
        let (first, last, step) = self.item(item).ok().filter(|_| item.contains('/'))?;
        let (name, is_whole) = (self.name, item.starts_with('*'));
        if is_whole && self.period.is_multiple_of(step) {
            None
        } else if step > last - first {
            Some(format!(
                "in the {name}, the step of `{item}` exceeds its range, so only {first} matches"
            ))
        } else {
            is_whole.then(|| {
                format!(
                    "the step of `{item}` starts again at {name} {first}, so the intervals are \
                     not all equal"
                )
            })
        }
    }
}
