"""Stands in for GitHub's issuer of OIDC tokens, and for the services of AWS and Google Cloud that exchange
them. A token is `id-for-AUDIENCE`, and credentials name their role. Prints its port.

clouds.py [CERTIFICATE]    writes each Authorization header down

Sources: packages/core/src/oidc-utils.ts of actions/toolkit, src/client of google-github-actions/auth, and the
sample response of AssumeRoleWithWebIdentity in the API reference of AWS STS."""

import json
import os
import ssl
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from urllib.parse import parse_qsl, urlsplit


def is_trusted(role, token, default_audience):
    """Only the role that reads also takes the audience of GitLab's jobs that read."""
    return token == "id-for-" + default_audience or (role, token) == ("reader", "id-for-countersign-read")


def answer(host, path, authorization, sent):
    """The body of the answer; None for a refusal."""
    address = urlsplit(path)
    if address.path == "/token" and authorization == "Bearer of-the-job":
        return json.dumps({"value": "id-for-" + dict(parse_qsl(address.query))["audience"]})
    if host == "sts.eu-west-1.amazonaws.com":
        asked = dict(parse_qsl(sent))
        role = asked["RoleArn"].split("/")[-1]
        if asked["Action"] == "AssumeRoleWithWebIdentity" and is_trusted(role, asked["WebIdentityToken"], "sts.amazonaws.com") and role != "unknown":
            return "\n".join(f"<{name}>{name}-of-{role}</{name}>" for name in ["SessionToken", "SecretAccessKey", "AccessKeyId"])
    if (host, path) == ("sts.googleapis.com", "/v1/token"):
        asked = json.loads(sent)
        if is_trusted("reader", asked["subjectToken"], "https:" + asked["audience"]) and asked["audience"].startswith("//iam.googleapis.com/projects/"):
            return json.dumps({"access_token": "federated"}, indent=2)
    if host == "iamcredentials.googleapis.com" and authorization == "Bearer federated" and json.loads(sent)["scope"]:
        return json.dumps({"accessToken": "access-of-" + path.split("/")[-1].split("@")[0]}, indent=2)
    return None


class Handler(BaseHTTPRequestHandler):
    def reply(self):
        sent = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        with Path(os.environ["ROOT"], "authorizations").open("a") as log:
            print(self.headers["Authorization"], file=log)
        said = answer(self.headers["Host"], self.path, self.headers["Authorization"], sent)
        text = (said or "AccessDenied").encode()
        self.send_response(200 if said else 403)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    do_GET = do_POST = reply

    def log_message(self, *_):
        pass


server = HTTPServer(("127.0.0.1", 0), Handler)
if sys.argv[1:]:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(sys.argv[1])
    server.socket = context.wrap_socket(server.socket, server_side=True)
print(server.server_port, flush=True)
server.serve_forever()
