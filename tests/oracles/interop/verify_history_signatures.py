"""The two forms of a signed statement: a DSSE envelope, and an OpenSSH signature."""

import base64
import hashlib
from collections.abc import Iterable

from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, utils
from verify_history_formats import parse_canonical, require

PAYLOAD_TYPE = b"application/vnd.in-toto+json"
NAMESPACE = b"approval.v1@countersign"
ED25519 = (b"ssh-ed25519", b"sk-ssh-ed25519@openssh.com")
P256 = (b"ecdsa-sha2-nistp256", b"sk-ecdsa-sha2-nistp256@openssh.com")
TOUCHED = 0x01


class Reader:
    """Reads the wire format of SSH (RFC 4251)."""

    def __init__(self, data: bytes) -> None:
        self.rest = data

    def take(self, length: int) -> bytes:
        require(length <= len(self.rest), "too short")
        taken, self.rest = self.rest[:length], self.rest[length:]
        return taken

    def number(self) -> int:
        return int.from_bytes(self.take(4), "big")

    def string(self) -> bytes:
        return self.take(self.number())

    def end(self) -> None:
        require(not self.rest, "too long")


def ssh_strings(*values: bytes) -> bytes:
    return b"".join(len(value).to_bytes(4, "big") + value for value in values)


def fingerprint(key: bytes) -> str:
    return "SHA256:" + base64.b64encode(hashlib.sha256(key).digest()).decode().rstrip("=")


def open_envelope(content: bytes, known_keys: Iterable[bytes]) -> tuple[bytes, bytes]:
    """Returns the statement and the key that signed it."""
    envelope = parse_canonical(content)
    require(envelope["payloadType"].encode() == PAYLOAD_TYPE, "another payload type")
    (signature,) = envelope["signatures"]
    key = {fingerprint(key): key for key in known_keys}[signature["keyid"]]
    statement = base64.b64decode(envelope["payload"], validate=True)
    message = b"DSSEv1 %d %b %d %b" % (len(PAYLOAD_TYPE), PAYLOAD_TYPE, len(statement), statement)
    verify(key, ssh_strings(b"ssh-ed25519", base64.b64decode(signature["sig"], validate=True)), message)
    return statement, key


def ssh_signer(statement: bytes, armored: bytes) -> bytes:
    """Returns the key that signed the statement (PROTOCOL.sshsig)."""
    first, *body, last = armored.strip().split(b"\n")
    require(first == b"-----BEGIN SSH SIGNATURE-----" and last == b"-----END SSH SIGNATURE-----", "no armor")
    reader = Reader(base64.b64decode(b"".join(body), validate=True))
    require(reader.take(6) == b"SSHSIG" and reader.number() == 1, "not an OpenSSH signature")
    key, namespace, reserved, hash_name, signature = (reader.string() for _ in range(5))
    reader.end()
    require(namespace == NAMESPACE, "another namespace")
    require(hash_name in (b"sha256", b"sha512"), "an unknown hash")
    hashed = hashlib.new(hash_name.decode(), statement).digest()
    verify(key, signature, b"SSHSIG" + ssh_strings(namespace, reserved, hash_name, hashed))
    return key


def verify(key: bytes, signature: bytes, message: bytes) -> None:
    """Raises a ValueError unless the signature is good. Key and signature are in the wire format."""
    key_reader, signature_reader = Reader(key), Reader(signature)
    algorithm = key_reader.string()
    require(algorithm in ED25519 + P256 and signature_reader.string() == algorithm, "another algorithm")
    if algorithm in P256:
        require(key_reader.string() == b"nistp256", "another curve")
    point, proof = key_reader.string(), signature_reader.string()
    if algorithm.startswith(b"sk-"):
        application, flags, counter = key_reader.string(), signature_reader.take(1), signature_reader.take(4)
        require(flags[0] & TOUCHED, "the security key was not touched")
        message = hashlib.sha256(application).digest() + flags + counter + hashlib.sha256(message).digest()
    key_reader.end()
    signature_reader.end()
    try:
        if algorithm in ED25519:
            ed25519.Ed25519PublicKey.from_public_bytes(point).verify(proof, message)
        else:
            numbers = Reader(proof)
            r, s = (int.from_bytes(numbers.string(), "big") for _ in range(2))
            numbers.end()
            public_key = ec.EllipticCurvePublicKey.from_encoded_point(ec.SECP256R1(), point)
            public_key.verify(utils.encode_dss_signature(r, s), message, ec.ECDSA(hashes.SHA256()))
    except InvalidSignature as error:
        raise ValueError("a wrong signature") from error
