"""Makes boto3's calls for a test: one JSON request on each line of standard input, and one line in reply."""
import functools
import json
import sys

import boto3
from botocore import xform_name
from botocore.exceptions import ClientError, WaiterError


@functools.cache
def client(region=None, accessKeyId=None, secretAccessKey=None, sessionToken=None):
    return boto3.client("ec2", region, aws_access_key_id=accessKeyId, aws_secret_access_key=secretAccessKey)


def perform(ec2, name, members):
    kind, _, name = name.rpartition(" ")
    if kind == "wait":
        return ec2.get_waiter(xform_name(name)).wait(**members, WaiterConfig={"Delay": 0.1, "MaxAttempts": 600})
    if kind == "pages":
        return list(ec2.get_paginator(xform_name(name)).paginate(**members))
    return getattr(ec2, xform_name(name))(**members)


for line in sys.stdin:
    name, members, caller = json.loads(line)
    try:
        reply = {"result": perform(client(**caller), name, members)}
    except ClientError as error:
        status = error.response["ResponseMetadata"]["HTTPStatusCode"]
        reply = {"error": {"code": error.response["Error"]["Code"], "message": str(error), "status": status}}
    except WaiterError as error:
        reply = {"error": {"code": "WaiterError", "message": str(error)}}
    print(json.dumps(reply, default=str), flush=True)
