"""Starts the Firefox that tests/install brings. Playwright drives it by WebDriver BiDi."""

import contextlib
import os
import pathlib
import sys
import tempfile

INSTALLED = pathlib.Path(__file__).resolve().parents[3] / ".cache/browser"

# Firefox asks its makers' servers for many things. Here it asks no name server, and sends everything
# that is not for loopback to a proxy that does not exist.
LOOPBACK_ONLY = {
    "network.dns.forceResolve": "127.0.0.1",
    "network.trr.mode": 5,
    "network.proxy.type": 1,
    "network.proxy.socks": "file:///dev/null",
    "network.proxy.socks5_remote_dns": False,
    "network.proxy.allow_bypass": False,
    "network.proxy.failover_direct": False,
    "network.connectivity-service.enabled": False,
    "network.captive-portal-service.enabled": False,
}
# One process for all pages starts and navigates faster.
FEW_PROCESSES = {
    "fission.autostart": False,
    "dom.ipc.processCount": 1,
    "dom.ipc.processPrelaunch.enabled": False,
}
# The same fonts on every machine, so that text has the same width.
FONTS = f"""<fontconfig>
  <dir>{INSTALLED}/fonts</dir>
  <cachedir prefix="xdg">fontconfig</cachedir>
  <alias><family>sans-serif</family><prefer><family>Ubuntu</family></prefer></alias>
  <alias><family>system-ui</family><prefer><family>Ubuntu</family></prefer></alias>
  <alias><family>monospace</family><prefer><family>Source Code Pro</family></prefer></alias>
</fontconfig>
"""


@contextlib.contextmanager
def firefox(playwright, scheme):
    """A browser with an empty home folder, whose user prefers the `light` or `dark` colour scheme."""
    program = INSTALLED / "bin/FirefoxApp/firefox"
    if not program.exists():
        sys.exit(f"{program} is missing: run tests/install")
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as home:
        fonts = pathlib.Path(home, "fonts.conf")
        fonts.write_text(FONTS)
        appearance = {
            "layout.css.prefers-color-scheme.content-override": {"dark": 0, "light": 1}[scheme],
            "security.sandbox.content.read_path_whitelist": f"{INSTALLED}/fonts/,{home}/",
            # Otherwise the scroll bar takes a part of the width under test.
            "ui.useOverlayScrollbars": 1,
        }
        browser = playwright.firefox.launch(
            channel="moz-firefox",
            executable_path=program,
            firefox_user_prefs=LOOPBACK_ONLY | FEW_PROCESSES | appearance,
            env={
                "PATH": os.environ["PATH"],
                "HOME": home,
                "LD_LIBRARY_PATH": str(INSTALLED / "lib"),
                "FONTCONFIG_FILE": str(fonts),
                "MOZ_CRASHREPORTER_DISABLE": "1",
            },
        )
        try:
            yield browser
        finally:
            browser.close()
