# SPDX-License-Identifier: MIT
"""A minimal S3 store in a directory, for s3_proxy.py: one bucket, path-style, no multipart.

It verifies signatures and payload hashes. Its keys, bucket and region are read from DIR/env for
each request, so that a test can rotate them.
"""
import base64
import dataclasses
import datetime
import email.message
import functools
import hashlib
import hmac
import os
import pathlib
import re
import tempfile
import time
import urllib.parse
from xml.sax.saxutils import escape

SKEW_MAX_S = 900
AUTHORIZATION = re.compile(
    r"AWS4-HMAC-SHA256 Credential=([^/]+)/(\d{8}/([^/]+)/s3/aws4_request), ?"
    r"SignedHeaders=([^,]+), ?Signature=(\w+)")


@dataclasses.dataclass
class Request:
    method: str
    target: str
    headers: email.message.Message
    body: bytes

    def __post_init__(self) -> None:
        self.path, _, query = self.target.partition("?")
        self.query = dict(urllib.parse.parse_qsl(query, keep_blank_values=True))
        self.bucket, _, self.key = urllib.parse.unquote(self.path[1:]).partition("/")
        self.verb = "LIST" if self.method == "GET" and not self.key else self.method
        self.is_batch = self.method == "POST" and not self.key and "delete" in self.query
        if self.is_batch:
            self.verb = "DELETE"

    @property
    def keys(self) -> list[str]:
        """Those of DeleteObjects, or the only key, or the prefix of a listing."""
        if self.is_batch:
            return re.findall(r"<Key>([^<]*)</Key>", self.body.decode()) or [""]
        return [self.key or self.query.get("prefix", "")]


@dataclasses.dataclass
class Reply:
    status: int
    body: bytes = b""
    headers: dict[str, str] = dataclasses.field(default_factory=dict)


def element(name: str, text: object) -> str:
    return f"<{name}>{escape(str(text))}</{name}>"


def document(root: str, content: str) -> bytes:
    return f'<?xml version="1.0" encoding="UTF-8"?>\n<{root}>{content}</{root}>'.encode()


def error(status: int, code: str, **details: str) -> Reply:
    fields = {"Code": code, **details}
    return Reply(status, document("Error", "".join(element(*f) for f in fields.items())))


def encode(text: str) -> str:
    return urllib.parse.quote(text, safe="")


@functools.lru_cache(maxsize=16)
def signing_key(secret: str, scope: str) -> bytes:
    key = f"AWS4{secret}".encode()
    for part in scope.split("/"):
        key = hmac.digest(key, part.encode(), "sha256")
    return key


@functools.lru_cache(maxsize=16)
def parse_date(text: str) -> float:
    return datetime.datetime.strptime(text, "%Y%m%dT%H%M%S%z").timestamp()


def signature(request: Request, secret: str, scope: str, signed: str) -> str:
    canonical = "\n".join([
        request.method, request.path,
        "&".join(f"{encode(k)}={encode(v)}" for k, v in sorted(request.query.items())),
        *(f"{name}:{request.headers.get(name, '').strip()}" for name in signed.split(";")), "",
        signed, request.headers["x-amz-content-sha256"]])
    text = "\n".join(["AWS4-HMAC-SHA256", request.headers["x-amz-date"], scope,
                      hashlib.sha256(canonical.encode()).hexdigest()])
    return hmac.digest(signing_key(secret, scope), text.encode(), "sha256").hex()


def refusal(request: Request, env: dict[str, str]) -> Reply | None:
    headers = request.headers
    match = AUTHORIZATION.fullmatch(headers.get("authorization", ""))
    if not match or "x-amz-date" not in headers or "x-amz-content-sha256" not in headers:
        return error(403, "AccessDenied")
    access_key, scope, region, signed, given = match.groups()
    required = {name.lower() for name in headers if name.lower().startswith("x-amz-")} | {"host"}
    sent = parse_date(headers["x-amz-date"])
    token = headers.get("x-amz-security-token", "")
    if not required <= set(signed.split(";")):
        return error(403, "AccessDenied")
    if region != env["S3_REGION"]:
        return error(400, "AuthorizationHeaderMalformed", Region=env["S3_REGION"])
    if access_key != env["AWS_ACCESS_KEY_ID"]:
        return error(403, "InvalidAccessKeyId", Message=access_key)
    if token != env.get("AWS_SESSION_TOKEN", ""):
        return error(400, "ExpiredToken" if token else "InvalidToken", Message=token)
    if abs(sent - time.time()) > SKEW_MAX_S:
        return error(403, "RequestTimeTooSkewed")
    if given != signature(request, env["AWS_SECRET_ACCESS_KEY"], scope, signed):
        return error(403, "SignatureDoesNotMatch", Message=access_key)
    if request.bucket != env["S3_BUCKET"]:
        return error(404, "NoSuchBucket")
    digest = headers["x-amz-content-sha256"]
    if digest != "UNSIGNED-PAYLOAD" and digest != hashlib.sha256(request.body).hexdigest():
        return error(400, "XAmzContentSHA256Mismatch")
    return None


class Store:
    def __init__(self, directory: pathlib.Path) -> None:
        self.directory = directory
        self.objects = directory / "objects"
        self.objects.mkdir(exist_ok=True)

    def __call__(self, request: Request) -> Reply:
        env = dict(re.findall(r"^export (\w+)=(.*)$", (self.directory / "env").read_text(), re.M))
        if reply := refusal(request, env):
            return reply
        if request.verb == "LIST" and request.query.get("list-type") == "2":
            return self.list_objects(request.query)
        if request.is_batch:
            return self.delete_objects(request)
        if not request.key or request.query or request.verb not in ("PUT", "GET", "DELETE"):
            return error(501, "NotImplemented")
        path = self.objects / f"_{encode(request.key)}"
        if len(path.name) > 255:
            return error(400, "KeyTooLongError")
        if request.verb == "PUT":
            return self.put(path, request)
        if request.verb == "GET":
            return self.get(path, request.headers.get("range", ""))
        path.unlink(missing_ok=True)
        return Reply(204)

    def delete_objects(self, request: Request) -> Reply:
        md5 = base64.b64encode(hashlib.md5(request.body).digest()).decode()
        if "content-md5" not in request.headers:
            return error(400, "InvalidRequest")
        if request.headers["content-md5"] != md5:
            return error(400, "BadDigest")
        keys = request.keys
        if len(keys) > 1000 or not all(keys):
            return error(400, "MalformedXML")
        for key in keys:
            (self.objects / f"_{encode(key)}").unlink(missing_ok=True)
        return Reply(200, document("DeleteResult", "".join(
            f"<Deleted>{element('Key', key)}</Deleted>" for key in keys)))

    def put(self, path: pathlib.Path, request: Request) -> Reply:
        fd, name = tempfile.mkstemp(dir=self.directory)
        with open(fd, "wb") as file:
            file.write(request.body)
        try:
            (os.link if request.headers.get("if-none-match") == "*" else os.replace)(name, path)
        except FileExistsError:
            return error(412, "PreconditionFailed")
        finally:
            pathlib.Path(name).unlink(missing_ok=True)
        return Reply(200, headers={"ETag": '"opaque"'})

    def get(self, path: pathlib.Path, byte_range: str) -> Reply:
        try:
            file = path.open("rb")
        except FileNotFoundError:
            return error(404, "NoSuchKey")
        with file:
            size = os.fstat(file.fileno()).st_size
            headers = {"ETag": '"opaque"'}
            match = re.fullmatch(r"bytes=(\d+)-(\d*)", byte_range)
            if not match:
                return Reply(200, file.read(), headers)
            first, last = int(match[1]), min(int(match[2] or size), size - 1)
            if first > last:
                return error(416, "InvalidRange")
            file.seek(first)
            headers["Content-Range"] = f"bytes {first}-{last}/{size}"
            return Reply(206, file.read(last - first + 1), headers)

    def list_objects(self, query: dict[str, str]) -> Reply:
        """As in radosgw, a continuation token is the last key of the page."""
        after = query.get("continuation-token", query.get("start-after", ""))
        limit = min(int(query.get("max-keys", 1000)), 1000)
        url_encoded = query.get("encoding-type") == "url"
        names = {urllib.parse.unquote(name[1:]): name for name in os.listdir(self.objects)}
        keys = sorted(k for k in names if k > after and k.startswith(query.get("prefix", "")))
        content = element("IsTruncated", str(len(keys) > limit).lower())
        if len(keys) > limit:
            content += element("NextContinuationToken", keys[limit - 1])
        for key in keys[:limit]:
            try:
                size = element("Size", (self.objects / names[key]).stat().st_size)
            except FileNotFoundError:
                continue
            name = element("Key", encode(key) if url_encoded else key)
            content += f"<Contents>{name}{size}</Contents>"
        if url_encoded:
            content += element("EncodingType", "url")
        return Reply(200, document("ListBucketResult", content))
