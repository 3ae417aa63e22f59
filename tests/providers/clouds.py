"""Compares requests for Bedrock and Vertex, and their credentials, with what the clouds' own SDKs accept and send."""

import base64
import json
import struct
import zlib
from contextlib import suppress
from urllib.parse import parse_qs, unquote

import botocore.session
from anthropic import AnthropicVertex, APIError
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from botocore.eventstream import EventStreamBuffer
from botocore.serialize import create_serializer
from botocore.validate import validate_parameters
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import rsa
from google import genai
from google.auth import jwt
from google.oauth2.credentials import Credentials as Token

CONVERSE = botocore.session.get_session().get_service_model("bedrock-runtime").operation_model("ConverseStream")
AWS = {"AWS_ACCESS_KEY_ID": "AKIDMOCK", "AWS_SECRET_ACCESS_KEY": "a/b+c", "AWS_SESSION_TOKEN": "d/e+f="}
REGION = "eu-central-1"
VERTEX = "/v1/projects/shop/locations/eu"
KEY = rsa.generate_private_key(65537, 2048)
PEM = serialization.Encoding.PEM


def same(ours, theirs):
    if ours != theirs:
        raise ValueError(f"Manes sends {ours}, but the SDK sends {theirs}")


def with_bytes(fields):
    return fields | {name: base64.b64decode(fields[name]) for name in ["bytes", "redactedContent"] if name in fields}


def frame(kind, data):
    validate_parameters({kind: data}, CONVERSE.output_shape.members["stream"])
    head, body = b"\x0b:event-type\x07" + struct.pack(">H", len(kind)) + kind.encode(), json.dumps(data).encode()
    start = struct.pack(">II", 16 + len(head) + len(body), len(head))
    start += struct.pack(">I", zlib.crc32(start)) + head + body
    whole, reader = start + struct.pack(">I", zlib.crc32(start)), EventStreamBuffer()
    reader.add_data(whole)
    same(kind, reader.next().headers[":event-type"])
    return whole


def check_signature(request, text):
    """botocore signs the same bytes at the same time."""
    header = request.headers["authorization"]
    names = header.split("SignedHeaders=")[1].split(",")[0].split(";")
    url = f"http://{request.headers['host']}{request.path}"
    theirs = AWSRequest("POST", url, {name: request.headers[name] for name in names}, text.encode())
    theirs.context["timestamp"] = request.headers["x-amz-date"]
    signer = SigV4Auth(Credentials(*AWS.values()), "bedrock", REGION)
    signer._modify_request_before_signing(theirs)
    signature = signer.signature(signer.string_to_sign(theirs, signer.canonical_request(theirs)), theirs)
    same(header, signer._inject_signature_to_request(theirs, signature).headers["authorization"])


def bedrock(request, text, tool, answer):
    """botocore validates the request's parameters, and has to write the same request from them."""
    check_signature(request, text)
    parameters = json.loads(text, object_hook=with_bytes) | {"modelId": unquote(request.path.split("/")[3])}
    theirs = create_serializer("rest-json").serialize_to_request(parameters, CONVERSE)
    same("/" + request.path.split("/", 2)[2], theirs["url_path"])
    same(json.loads(text), json.loads(theirs["body"]))
    roles = [message["role"] for message in parameters["messages"]]
    same(roles, ["user"] + ["assistant", "user"] * (len(roles) // 2))
    thoughts = [{"reasoningContent": part} for part in [{"text": "Hm."}, {"signature": "s"}]]
    listed = [("contentBlockDelta", {"contentBlockIndex": 0, "delta": thought}) for thought in thoughts]
    if tool:
        start = {"toolUse": {"toolUseId": "c", "name": tool}}
        listed.append(("contentBlockStart", {"contentBlockIndex": 1, "start": start}))
    else:
        listed.append(("contentBlockDelta", {"contentBlockIndex": 1, "delta": {"text": answer}}))
    listed.append(("messageStop", {"stopReason": "tool_use" if tool else "end_turn"}))
    return b"".join(frame(*event) for event in listed)


def key_file(url):
    key = KEY.private_bytes(PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()).decode()
    account = {"type": "service_account", "client_email": "shop@example.com"}
    return json.dumps(account | {"private_key": key, "token_uri": f"{url}/token"})


def token(form):
    """Google's library verifies the assertion of the service account."""
    public = KEY.public_key().public_bytes(PEM, serialization.PublicFormat.SubjectPublicKeyInfo)
    claims = jwt.decode(parse_qs(form)["assertion"][0], public, audience="https://oauth2.googleapis.com/token")
    same(claims["scope"], "https://www.googleapis.com/auth/cloud-platform")
    return json.dumps({"access_token": "issued", "expires_in": 3600})


def vertex(request, body):
    """Lets the SDK send the same conversation to /sdk, and compares. Returns the body in the maker's own form."""
    model, url = request.path.split("/models/")[1].split(":")[0], f"http://{request.headers['host']}/sdk"
    own = body
    with suppress(APIError, genai.errors.APIError):
        if "claude" in model:
            own = {name: value for name, value in body.items() if name != "anthropic_version"} | {"model": model}
            client = AnthropicVertex(region="eu", project_id="shop", access_token="issued", base_url=f"{url}/v1")
            # Manes stays with the version of the API whose answers it reads.
            client.messages.create(**own, extra_body={"anthropic_version": "vertex-2023-10-16"})
        else:
            settings = body["generationConfig"] | {name: body.get(name) for name in ["systemInstruction", "tools"]}
            config = genai.types.GenerateContentConfig.model_validate_json(json.dumps(settings))
            contents = [genai.types.Content.model_validate_json(json.dumps(each)) for each in body["contents"]]
            place = {"project": "shop", "location": "eu", "http_options": {"base_url": url, "api_version": "v1"}}
            client = genai.Client(vertexai=True, credentials=Token("issued"), **place)
            list(client.models.generate_content_stream(model=model, contents=contents, config=config))
    path, authorization, theirs = request.server.of_sdk.pop()
    same(request.path.split("/", 2)[2], path.split("/", 2)[2])
    same(request.headers["authorization"], authorization)
    for name in body | theirs:
        same(plain_names({name: body.get(name)}), plain_names({name: theirs.get(name)}))
    return own


def plain_names(body):
    """Google accepts both `mimeType` and `mime_type`, and its SDK mixes them."""
    return json.loads(json.dumps(body), object_hook=lambda it: {key.replace("_", "").lower(): it[key] for key in it})
