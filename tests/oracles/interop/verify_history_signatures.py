"""DSSE envelopes and OpenSSH signatures. A check that fails raises one of MALFORMED."""

from base64 import b64decode, b64encode
from hashlib import sha256, sha512
from io import BytesIO

from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, utils
from verify_history_formats import parse_canonical, require

PAYLOAD_TYPE = "application/vnd.in-toto+json"
NAMESPACE = b"approval.v1@countersign"
ED25519 = (b"ssh-ed25519", b"sk-ssh-ed25519@openssh.com")
ECDSA = (b"ecdsa-sha2-nistp256", b"sk-ecdsa-sha2-nistp256@openssh.com")


class Wire(BytesIO):
    """Reads SSH's strings, each of which begins with its length."""

    def string(self) -> bytes:
        length = int.from_bytes(self.read(4))
        value = self.read(length)
        require(len(value) == length)
        return value


def fingerprint(key: bytes) -> str:
    return "SHA256:" + b64encode(sha256(key).digest()).decode().rstrip("=")


def open_envelope(text: str, keys: dict[str, bytes]) -> tuple[str, str]:
    """The payload, and the fingerprint of the key that signed it."""
    envelope = parse_canonical(text)
    [signature] = envelope["signatures"]
    key = Wire(keys[signature["keyid"]])
    require(envelope["payloadType"] == PAYLOAD_TYPE and key.string() == b"ssh-ed25519")
    payload = b64decode(envelope["payload"], validate=True)
    header = f"DSSEv1 {len(PAYLOAD_TYPE)} {PAYLOAD_TYPE} {len(payload)} "
    public = ed25519.Ed25519PublicKey.from_public_bytes(key.string())
    public.verify(b64decode(signature["sig"], validate=True), header.encode() + payload)
    return payload.decode(), signature["keyid"]


def ssh_signer(text: str, armored: str) -> str:
    """The fingerprint of the key that signed the text."""
    first, *body, last = armored.strip().splitlines()
    require(first == "-----BEGIN SSH SIGNATURE-----" and last == "-----END SSH SIGNATURE-----")
    wire = Wire(b64decode("".join(body), validate=True))
    require(wire.read(10) == b"SSHSIG\0\0\0\1")
    key, namespace, reserved, algorithm, signature = (wire.string() for _ in range(5))
    require(namespace == NAMESPACE and not wire.read())
    hashed = {b"sha256": sha256, b"sha512": sha512}[algorithm](text.encode()).digest()
    fields = [len(field).to_bytes(4) + field for field in (namespace, reserved, algorithm, hashed)]
    verify_ssh(Wire(key), Wire(signature), b"SSHSIG" + b"".join(fields))
    return fingerprint(key)


def verify_ssh(key: Wire, signature: Wire, message: bytes) -> None:
    kind = key.string()
    require(kind in ED25519 + ECDSA and signature.string() == kind)
    if kind in ECDSA:
        require(key.string() == b"nistp256")
    point, raw = key.string(), signature.string()
    if kind.startswith(b"sk-"):
        application, flags_and_counter = key.string(), signature.read(5)
        require(flags_and_counter[0] & 0x01)
        message = sha256(application).digest() + flags_and_counter + sha256(message).digest()
    require(not signature.read())
    if kind in ED25519:
        ed25519.Ed25519PublicKey.from_public_bytes(point).verify(raw, message)
    else:
        numbers = Wire(raw)
        r, s = int.from_bytes(numbers.string()), int.from_bytes(numbers.string())
        public = ec.EllipticCurvePublicKey.from_encoded_point(ec.SECP256R1(), point)
        public.verify(utils.encode_dss_signature(r, s), message, ec.ECDSA(hashes.SHA256()))
