"""Decides which differences between two listings are not allowed."""

from collections.abc import Iterator

from listing import Listing


def violations(released: Listing, current: Listing) -> Iterator[str]:
    for heading, facts in sorted(released.items()):
        if heading in current:
            yield from (f"{heading}: {it}" for it in _breaks(facts, current[heading]))
        else:
            yield f"{heading}: removed"
    for heading in sorted(current.keys() - released.keys()):
        if "exhaustive" in current[heading]:
            yield f"{heading}: a new public type must be #[non_exhaustive]"


def _breaks(released: set[str], current: set[str]) -> Iterator[str]:
    for fact in sorted(released - current):
        if fact == "exhaustive":
            yield "gained #[non_exhaustive] or a private field"
        elif not fact.startswith("required "):
            yield f"removed or changed `{fact}`"
    for fact in sorted(current - released):
        if fact.startswith("required "):
            yield f"implementations must now define `{fact.removeprefix('required ')}`"
        elif fact.startswith(("field ", "variant ")) and "exhaustive" in released:
            yield f"exhaustive, but gained `{fact}`"
