"""Adds and lists items with curl, and asks for a missing page."""

from items import expect_not_found, play_items

play_items()
expect_not_found("/missing")
