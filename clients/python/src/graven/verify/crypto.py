"""Signatures and AES. This is the only module that uses the package `cryptography`."""

from __future__ import annotations

import importlib
from collections.abc import Callable
from functools import lru_cache

from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey
from cryptography.hazmat.primitives.ciphers import Cipher
from cryptography.hazmat.primitives.ciphers.algorithms import AES
from cryptography.hazmat.primitives.ciphers.modes import CTR

_FROM_ZERO = CTR(bytes(16))
_PRIME = 2**255 - 19
_GROUP_ORDER = 2**252 + 27742317777372353535851937790883648493
_Y_OF_ORDER_8 = 0x05FC536D880238B13933C6D305ACDFD5F098EFF289F4C345B027B2C28F95E826
_Y_OF_SMALL_ORDER = {0, 1, _PRIME - 1, _Y_OF_ORDER_8, _PRIME - _Y_OF_ORDER_8}
_ed25519_key = lru_cache(maxsize=16)(Ed25519PublicKey.from_public_bytes)


def is_strong_ed25519_key(public: bytes) -> bool:
    """Refuse second spellings, and points of small order, for which anyone can sign. OpenSSL accepts both."""
    y = int.from_bytes(public, "little") & (2**255 - 1)
    return len(public) == 32 and y < _PRIME and y not in _Y_OF_SMALL_ORDER


def verify_ed25519(public: bytes, message: bytes, signature: bytes) -> bool:
    """Verify without the cofactor, and with S below the group's order (RFC 8032, section 5.1.7)."""
    if len(signature) != 64 or int.from_bytes(signature[32:], "little") >= _GROUP_ORDER:
        return False
    try:
        _ed25519_key(public).verify(signature, message)
    except (InvalidSignature, ValueError):
        return False
    return True


def verify_mldsa44(public: bytes, message: bytes, signature: bytes) -> bool | None:
    """Return None if the installed release of `cryptography`, or its OpenSSL, lacks ML-DSA."""
    if len(signature) != 2420:
        return False
    try:
        mldsa = importlib.import_module("cryptography.hazmat.primitives.asymmetric.mldsa")
        mldsa.MLDSA44PublicKey.from_public_bytes(public).verify(signature, message)
    except (ImportError, UnsupportedAlgorithm):
        return None
    except (InvalidSignature, ValueError):
        return False
    return True


def aes_ctr(key: bytes) -> Callable[[bytes], bytes]:
    """Return a function that encrypts the consecutive parts of one value, starting with a counter of zero."""
    return Cipher(AES(key), _FROM_ZERO).encryptor().update
