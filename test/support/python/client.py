"""
`client.py aws <arguments>` runs the `aws` command, and `client.py python <arguments>` Python: in `server.py`, or in this
process where no server runs.
"""

# Importing `socket` and `json` would take longer than all the rest of this program.
import _socket as socket
import _struct as struct
import marshal
import os
import sys

program, *arguments = sys.argv[1:]
path = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", ".cache", f"{program}.socket")
server = socket.socket(socket.AF_UNIX)
try:
    server.connect(os.path.relpath(path))
except OSError:
    # -B: no __pycache__ beside the tests, which would be uncommitted files.
    os.execv(sys.executable, [sys.executable, *(["-m", "awscli"] if program == "aws" else ["-B"]), *arguments])
call = {"arguments": arguments, "environment": dict(os.environ), "folder": os.getcwd(), "pid": os.getpid()}
data = marshal.dumps(call)
streams = struct.pack("3i", 0, 1, 2)
server.sendmsg([len(data).to_bytes(8, "big")], [(socket.SOL_SOCKET, socket.SCM_RIGHTS, streams)])
server.sendall(data)
code = server.recv(1)
sys.exit(code[0] if code else f"the server of {program} ended")
