"""Reads the message that Go wrote from standard input, compares it, and writes its own."""
import sys

from google.protobuf.struct_pb2 import Struct

want = Struct()
want.update({"null": None, "text": "Zoë \0 🛒", "grid": [[-1.5e300, None], []], "": {"nested": {"ok": True}}})
got = Struct.FromString(sys.stdin.buffer.read())
assert got == want, f"{got} != {want}"
sys.stdout.buffer.write(want.SerializeToString())
