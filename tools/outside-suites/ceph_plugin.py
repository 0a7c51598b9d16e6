"""A pytest plugin that adapts the setup of Ceph's s3-tests. It changes no assertion.

See docs/internals/evidence.md#repeating-s3-tests.
"""

import uuid

import boto3
import pytest
from botocore.client import BaseClient
from botocore.exceptions import ClientError

create_client = boto3.client
make_api_call = BaseClient._make_api_call


def create_client_with_region(*args, **options):
    """Replaces the empty Region for which the suite signs its calls to IAM and STS."""
    if options.get("region_name") == "":
        options["region_name"] = "us-east-1"
    return create_client(*args, **options)


def call_and_retry_cleanup(client, operation, parameters):
    """Repeats the cleanup's deletion without a parameter that AWS accepts only with Object Lock."""
    try:
        return make_api_call(client, operation, parameters)
    except ClientError as error:
        is_cleanup = operation == "DeleteObjects" and parameters["Delete"].get("Quiet")
        refused = error.response["Error"].get("ArgumentName")
        if not is_cleanup or refused != "x-amz-bypass-governance-retention":
            raise
    del parameters["BypassGovernanceRetention"]
    return make_api_call(client, operation, parameters)


boto3.client = create_client_with_region
BaseClient._make_api_call = call_and_retry_cleanup


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup():
    """Gives each test its own bucket prefix, so that a leftover bucket cannot fail later tests."""
    import s3tests.functional as suite

    suite.prefix = f"t-{uuid.uuid4().hex[:27]}-"
