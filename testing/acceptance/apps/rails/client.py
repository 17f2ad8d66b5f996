"""Adds and lists items with curl."""

from items import play_items

play_items()
