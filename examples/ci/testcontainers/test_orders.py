from pathlib import Path

import boto3
from testcontainers.core.container import DockerContainer
from testcontainers.core.wait_strategies import HttpWaitStrategy

INIT = Path(__file__).parent.parent / 'init.yaml'


def test_the_server_has_the_key_of_the_init_file():
    container = (
        DockerContainer('registry.example.com/lockholm:0.9.0')
        .with_env('LOCKHOLM_DEV_OPEN', '1')
        .with_env('LOCKHOLM_INIT', '/init.yaml')
        .with_volume_mapping(str(INIT), '/init.yaml')
        .with_exposed_ports(4566)
        .waiting_for(HttpWaitStrategy(4566, '/healthz'))
    )
    with container as lockholm:
        endpoint = f'http://{lockholm.get_container_host_ip()}:{lockholm.get_exposed_port(4566)}'
        kms = boto3.client('kms', 'us-east-1', endpoint_url=endpoint, aws_access_key_id='test', aws_secret_access_key='test')
        assert kms.describe_key(KeyId='alias/orders')['KeyMetadata']['Enabled']
