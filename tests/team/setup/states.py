"""states.py DIRECTORY stores Terraform states there, for the backend `http`. Prints its address."""

import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path


class Store(BaseHTTPRequestHandler):
    def state(self):
        return Path(sys.argv[1]) / (self.path.strip("/") + ".tfstate")

    def do_GET(self):
        self.send_response(200 if self.state().exists() else 404)
        self.end_headers()
        self.wfile.write(self.state().read_bytes() if self.state().exists() else b"")

    def do_POST(self):
        self.state().write_bytes(self.rfile.read(int(self.headers["Content-Length"])))
        self.send_response(200)
        self.end_headers()

    def log_message(self, *_):
        pass


server = ThreadingHTTPServer(("127.0.0.1", 0), Store)
print(f"http://127.0.0.1:{server.server_port}", flush=True)
server.serve_forever()
