"""
Python programs as a server: a short one spends most of its time on loading its modules and the descriptions of AWS
services, which happens once here. `server.py aws` runs the `aws` command, `server.py python` what `python` runs with the
same arguments. Each call runs in a process of its own, with the arguments, environment, folder, network, input and output of the
client (`client.py`). Ends when its input does, and ends the calls that run.
"""

import array
import ctypes
import gc
import marshal
import os
import runpy
import select
import signal
import socket
import sys
import traceback

STREAMS = 3
SERVICES = ("cloudhsmv2", "cloudtrail", "ec2", "iam", "kms", "resourcegroupstaggingapi", "s3", "sts")
DESCRIPTIONS = ("service-2", "paginators-1", "endpoint-rule-set-1")


def aws():
    from awscli import clidriver

    driver = clidriver.create_clidriver()
    # Loads the modules of the customizations too.
    driver.create_help_command()
    read_descriptions_once(driver.session)
    # awscli sets this when it is imported.
    data_path = os.environ["AWS_DATA_PATH"]

    def call(arguments):
        os.environ["AWS_DATA_PATH"] = data_path
        sys.argv = ["aws", *arguments]
        return clidriver.main()

    return call


def python():
    import unittest.main

    import aws_encryption_sdk
    import boto3

    read_descriptions_once(boto3.Session()._session)
    sys.dont_write_bytecode = True

    def call(arguments):
        if arguments[0] == "-m":
            sys.argv = arguments[1:]
            sys.path[0] = os.getcwd()
            runpy.run_module(arguments[1], run_name="__main__", alter_sys=True)
        else:
            sys.argv = arguments
            sys.path[0] = os.path.dirname(arguments[0])
            runpy.run_path(arguments[0], run_name="__main__")

    return call


def read_descriptions_once(session):
    """Without this, each session reads them again."""
    loader = session.get_component("data_loader")
    for service in SERVICES:
        for description in DESCRIPTIONS:
            loader.load_service_model(service, description)
    for name in ("endpoints", "partitions", "sdk-default-configuration"):
        loader.load_data(name)
    type(session)._register_data_loader.__globals__["create_loader"] = lambda _path: loader


def exactly(connection, size):
    data = b""
    while len(data) < size:
        data += connection.recv(size - len(data)) or sys.exit("the client has gone")
    return data


def exit_code(call, arguments):
    """As Python ends a process."""
    try:
        return call(arguments) or 0
    except SystemExit as end:
        if isinstance(end.code, str):
            print(end.code, file=sys.stderr)
            return 1
        return end.code or 0
    except BaseException:
        traceback.print_exc()
        return 1


def join_network_of(pid):
    """Enters the network namespace of a process, if that differs from ours."""
    namespace = f"/proc/{pid}/ns/net"
    if not os.path.exists(namespace) or os.path.samefile(namespace, "/proc/self/ns/net"):
        return
    with open(namespace) as file:
        if ctypes.CDLL(None, use_errno=True).setns(file.fileno(), 0) != 0:
            raise OSError(ctypes.get_errno(), f"cannot enter {namespace}")


def answer(connection, call):
    size, messages, _, _ = connection.recvmsg(8, socket.CMSG_LEN(STREAMS * 4))
    streams = array.array("i", messages[0][2])
    client = marshal.loads(exactly(connection, int.from_bytes(size, "big")))
    for number, stream in enumerate(streams):
        os.dup2(stream, number)
    join_network_of(client["pid"])
    os.environ.clear()
    os.environ.update(client["environment"])
    os.chdir(client["folder"])
    code = exit_code(call, client["arguments"])
    sys.stdout.flush()
    sys.stderr.flush()
    connection.sendall(bytes([code & 255]))


os.setsid()
program = sys.argv[1]
run = {"aws": aws, "python": python}[program]()
# Otherwise a garbage collection in a call would copy the memory that it shares with this process.
gc.freeze()
# A socket's path may have 107 bytes, so it is named from its own folder.
os.chdir(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", ".cache"))
path = f"{program}.socket"
if os.path.exists(path):
    os.remove(path)
server = socket.socket(socket.AF_UNIX)
server.bind(path)
server.listen(64)
signal.signal(signal.SIGCHLD, signal.SIG_IGN)
while True:
    ready, _, _ = select.select([server, sys.stdin], [], [])
    if sys.stdin in ready:
        os.killpg(0, signal.SIGKILL)
    accepted, _ = server.accept()
    if os.fork() == 0:
        signal.signal(signal.SIGCHLD, signal.SIG_DFL)
        try:
            answer(accepted, run)
        finally:
            os._exit(0)
    accepted.close()
