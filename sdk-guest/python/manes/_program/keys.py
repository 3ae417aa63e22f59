"""Placeholders for the keys of providers. Clients refuse to start without a key."""

import os
from collections.abc import Iterable
from typing import Any
from urllib.parse import parse_qsl, urlsplit

from manes._program.hooks import patch
from manes._program.providers import PROVIDERS

PLACEHOLDER = "held-by-the-host"


def fill() -> None:
    """Sets the keys that are missing."""
    for name in PROVIDERS["key_variables"]:
        os.environ.setdefault(name, PLACEHOLDER)
    # Google's clients prefer this name, which must not hide a granted key.
    if os.environ["GEMINI_API_KEY"] != PLACEHOLDER == os.environ["GOOGLE_API_KEY"]:
        del os.environ["GOOGLE_API_KEY"]


def adapt_google(client: Any) -> None:
    """Keeps Google's client from warning that it has found two placeholders."""
    client.logger.addFilter(
        lambda line: (
            os.environ.get("GEMINI_API_KEY") != PLACEHOLDER
            or "Both GOOGLE_API_KEY" not in str(line.msg)
        )
    )


def adapt_botocore(session: Any) -> None:
    """Gives a session placeholders, unless the manifest grants credentials."""
    real = session.Session.__init__
    real_profile = session.Session.get_scoped_config
    real_credentials = session.Session.get_credentials

    def create(*args: Any, **kwargs: Any) -> None:
        # Many programs have a default of their own for these variables, so they appear late.
        os.environ.setdefault("AWS_EC2_METADATA_DISABLED", "true")
        if "AWS_ACCESS_KEY_ID" not in os.environ:
            os.environ["AWS_ACCESS_KEY_ID"] = os.environ["AWS_SECRET_ACCESS_KEY"] = PLACEHOLDER
            os.environ.setdefault("AWS_DEFAULT_REGION", os.environ.get("AWS_REGION", "us-east-1"))
        real(*args, **kwargs)

    def profile(self: Any) -> Any:
        # The sandbox has no ~/.aws. Real credentials must not pass for those of another account.
        if os.environ.get("AWS_ACCESS_KEY_ID") == PLACEHOLDER and (
            name := self.get_config_variable("profile")
        ):
            keys = dict.fromkeys(["aws_access_key_id", "aws_secret_access_key"], PLACEHOLDER)
            self.full_config["profiles"].setdefault(name, keys)
        return real_profile(self)

    def credentials(self: Any) -> Any:
        # A session that names its profile ignores the variables.
        if not real_credentials(self) and profile(self).get("aws_access_key_id") == PLACEHOLDER:
            self.set_credentials(PLACEHOLDER, PLACEHOLDER)
        return real_credentials(self)

    patch(session.Session, __init__=create, get_scoped_config=profile, get_credentials=credentials)


def has_granted_key(headers: Iterable[tuple[str, str]]) -> bool:
    """True if a request has a credential that the manifest has given to the program."""
    values = (value for name, value in headers if name.lower() in PROVIDERS["key_headers"])
    # A signature of AWS names its key.
    keys = {
        value.partition("Credential=")[2].partition("/")[0] or value.rpartition(" ")[2]
        for value in values
    }
    return any(
        key.startswith("secret:") or key in os.environ.values() for key in keys - {"", PLACEHOLDER}
    )


def advice(method: str, url: str, headers: Iterable[tuple[str, str]]) -> str:
    """Says how a plain request with a placeholder can get a real credential."""
    scheme, host, path, query, _ = urlsplit(url)
    text = f"{method} {host}{path} is no model call, so the host has no key for it; grant it with `http`, and "
    name, value = next((each for each in headers if PLACEHOLDER in each[1]), ("", ""))
    parameter = next((key for key, given in parse_qsl(query) if given == PLACEHOLDER), "")
    other = f'query = "{parameter}"' if parameter else "`field` with its name in the body"
    place = f'header = "{name.lower()}"' if name else other
    # The host cannot sign a request.
    if value.startswith("AWS4"):
        return text + "give it the variables of its credential with `reveal`"
    return text + (
        "grant a [secret.NAME] with `secrets`; it needs the variable of the key in `env`, "
        f'to = ["{scheme}://{host}/"] and {place}'
    )
