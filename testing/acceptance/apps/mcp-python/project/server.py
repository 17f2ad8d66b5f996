"""An MCP server with the SDK's default settings: streamable HTTP, sessions and event streams."""

import sys
from datetime import UTC, datetime
from uuid import uuid4

from mcp.server import MCPServer

server = MCPServer("notes")
notes: list[dict[str, str]] = []


@server.tool()
def add_note(text: str) -> str:
    """Stores a note and returns its identifier."""
    notes.append({"id": str(uuid4()), "text": text, "created": datetime.now(UTC).isoformat()})
    return notes[-1]["id"]


@server.tool()
def list_notes() -> list[dict[str, str]]:
    """Returns all notes."""
    return notes


server.run(transport="streamable-http", port=int(sys.argv[1]))
