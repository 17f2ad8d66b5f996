"""Creates calendars, and adds, edits and searches events, with the caldav library."""

from datetime import UTC, datetime

import caldav
from rounds import Items, expect, play, url

START, END = datetime(2030, 5, 1, 9, tzinfo=UTC), datetime(2030, 5, 1, 10, tzinfo=UTC)
principal = caldav.DAVClient(f"{url()}/", username="user", password="password").principal()


def read() -> Items:
    return [
        (calendar.get_display_name(), [(event.url.path, event.data) for event in calendar.events()])
        for calendar in principal.calendars()
    ]


def add(name: str) -> None:
    calendar = principal.make_calendar(name=name)
    event = calendar.save_event(dtstart=START, dtend=END, summary="draft")
    event.icalendar_component["summary"] = name
    event.save()
    found = calendar.search(start=START, end=END, event=True)
    expect("the events found", [str(one.icalendar_component["summary"]) for one in found], [name])


play(read, add)
