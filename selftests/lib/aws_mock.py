"""aws_mock.py DIR: STS, a container agent and IMDSv2 on a loopback port, written to DIR/port.

Each request reads these files in DIR:
  keys      "ACCESS_KEY SECRET SESSION_TOKEN LIFETIME_SECONDS"
  bearer    the web identity or authorization token that a client must present
  fault     empty, or one of error, hang, huge, garbage, redirect and no_role
DIR/issued gets a line for each set of keys, and DIR/faulted one for each fault.
"""

import contextlib
import html
import json
import sys
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qsl

DIR = Path(sys.argv[1])
ROLES = "/latest/meta-data/iam/security-credentials/"
IMDS_SESSION = "hunter2-imds=="
Reply = tuple[int, str]


def read(name: str) -> str:
    return (DIR / name).read_text().strip()


def count(name: str) -> None:
    with (DIR / name).open("a") as file:
        file.write("\n")


def issue(token_field: str) -> dict[str, str]:
    key, secret, token, lifetime = read("keys").split()
    expiry = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + int(lifetime)))
    count("issued")
    return {"AccessKeyId": key, "SecretAccessKey": secret, token_field: token, "Expiration": expiry}


def element(name: str, content: str) -> str:
    return f"<{name}>{content}</{name}>\n"


def error(status: int, code: str) -> Reply:
    fields = element("Code", code) + element("Message", html.escape(read("bearer")))
    return status, element("ErrorResponse", element("Error", fields))


def sts(form: dict[str, str]) -> Reply:
    action = "AssumeRoleWithWebIdentity"
    if not form.pop("RoleSessionName", "") or form != {
        "Action": action,
        "Version": "2011-06-15",
        "RoleArn": "arn:aws:iam::123456789012:role/a+b",
        "WebIdentityToken": read("bearer"),
    }:
        return error(400, "InvalidIdentityToken")
    keys = "".join(element(*field) for field in issue("SessionToken").items())
    result = element(action + "Result", element("Credentials", keys))
    return 200, element(action + "Response", result)


class Handler(BaseHTTPRequestHandler):
    def imds(self) -> Reply:
        if (self.command, self.path) == ("PUT", "/latest/api/token"):
            has_ttl = "X-aws-ec2-metadata-token-ttl-seconds" in self.headers
            return (200, IMDS_SESSION) if has_ttl else (400, "")
        if self.headers["X-aws-ec2-metadata-token"] != IMDS_SESSION:
            return 401, ""
        if self.path == ROLES + "tier":
            return 200, json.dumps({"Code": "Success", **issue("Token")})
        return (200, "tier") if self.path == ROLES and read("fault") != "no_role" else (404, "")

    def route(self, body: str) -> Reply:
        if self.command == "POST":
            return sts(dict(parse_qsl(body)))
        if self.path == "/process":
            return 200, json.dumps({"Version": 1, **issue("SessionToken")})
        if self.path != "/v1/credentials":
            return self.imds()
        if self.headers["Authorization"] != read("bearer"):
            return 403, json.dumps({"code": "AccessDenied", "message": read("bearer")})
        return 200, json.dumps(issue("Token"))

    def serve(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        if read("fault"):
            count("faulted")
        while read("fault") == "hang":
            time.sleep(0.05)
        faults = {
            "error": error(503, "Unavailable"),
            "huge": (200, " " * 100_000),
            "garbage": (200, "<hunter2"),
            "redirect": (307, ""),
        }
        status, text = faults.get(read("fault")) or self.route(body)
        with contextlib.suppress(ConnectionError):
            self.send_response(status)
            self.send_header("Location", self.path)
            self.send_header("Content-Length", str(len(text)))
            self.end_headers()
            self.wfile.write(text.encode())

    do_GET = do_PUT = do_POST = serve


if __name__ == "__main__":
    server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    (DIR / "port").write_text(str(server.server_port))
    server.serve_forever()
