"""The paths and keys of providers. ``sdk-guest/README.md`` explains the fields."""

import json
from pathlib import Path
from typing import Any

FILE = Path(__file__).with_suffix(".json")
PROVIDERS: dict[str, Any] = json.loads(FILE.read_bytes())
