"""A pytest plugin that replaces the credentials and the reset of moto's KMS tests. It changes no assertion.

See docs/internals/evidence.md#repeating-motos-tests.
"""

import inspect
import json
import os
import subprocess

import boto3
import pytest
from moto.core.config import default_user_config

default_user_config["core"]["mock_credentials"] = False
regions_with_aliases = set()


def create_account(*options):
    """Returns the root access key of a new account."""
    output = subprocess.check_output(["lockholm", "account", "create", "--json", *options])
    return json.loads(output)["AccessKey"]


main_key = create_account("--id", "123456789012")


def note_alias(context, **_):
    regions_with_aliases.add(context["client_region"])


def sign_with(key):
    os.environ["AWS_ACCESS_KEY_ID"] = key["AccessKeyId"]
    os.environ["AWS_SECRET_ACCESS_KEY"] = key["SecretAccessKey"]
    boto3.setup_default_session()
    boto3.DEFAULT_SESSION.events.register("before-call.kms.CreateAlias", note_alias)


def delete_aliases(region):
    kms = boto3.client("kms", region, endpoint_url=os.environ["TEST_SERVER_MODE_ENDPOINT"])
    for alias in kms.get_paginator("list_aliases").paginate().build_full_result()["Aliases"]:
        if not alias["AliasName"].startswith("alias/aws/"):
            kms.delete_alias(AliasName=alias["AliasName"])


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item):
    """Deletes earlier aliases. Keys cannot be deleted at once, so a test that lists them gets a new account."""
    sign_with(main_key)
    while regions_with_aliases:
        delete_aliases(regions_with_aliases.pop())
    if "list_keys" in inspect.getsource(item.function):
        sign_with(create_account())
