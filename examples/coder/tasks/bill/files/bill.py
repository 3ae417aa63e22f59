def split(cents: int, people: int) -> list[int]:
    """Divides a bill as evenly as possible."""
    return [cents // people] * people
