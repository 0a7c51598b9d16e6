"""Prints what botocore would use for a call to KMS, for each case in the JSON file that the argument names."""
import json
import os
import sys

import botocore.exceptions
import botocore.loaders
import botocore.session

# Sessions share the loader, which caches the service models.
loader = botocore.loaders.create_loader()


def resolve(env, profile=None):
    os.environ.clear()
    os.environ.update(env)
    try:
        session = botocore.session.Session(profile=profile)
        session.register_component('data_loader', loader)
        client = session.create_client('kms')
        credentials = session.get_credentials()
        if credentials is None:
            return None
        key = credentials.get_frozen_credentials()
    except botocore.exceptions.BotoCoreError:
        return None
    url = client.meta.endpoint_url
    return {
        'url': None if url.endswith('.amazonaws.com') else url,
        'region': client.meta.region_name,
        'accessKeyId': key.access_key,
        'sessionToken': key.token,
        'caBundle': session.get_config_variable('ca_bundle'),
    }


with open(sys.argv[1]) as cases:
    print(json.dumps([resolve(**case) for case in json.load(cases)]))
