"""Stores a file in Lockholm's S3, and announces it on an SQS queue at AWS.

    python two_credentials.py BUCKET FILE QUEUE_URL

AWS and Lockholm do not accept each other's credentials, so the program has two sets:

- Clients for AWS use the default credentials, such as the role of an ECS task or a Lambda function.
- Clients for Lockholm get their endpoint, access key and CA bundle from the variables APP_LOCKHOLM_*.

Do not set AWS_ENDPOINT_URL or AWS_CA_BUNDLE for Lockholm, because they also apply to the clients for AWS.
"""

import os
import sys
from pathlib import Path

import boto3


def lockholm_client(service):
    """Returns a client for Lockholm's 's3' or 'kms'."""
    return boto3.client(
        service,
        endpoint_url=os.environ['APP_LOCKHOLM_ENDPOINT'],
        aws_access_key_id=os.environ['APP_LOCKHOLM_ACCESS_KEY_ID'],
        aws_secret_access_key=os.environ['APP_LOCKHOLM_SECRET_ACCESS_KEY'],
        # This is the path of a PEM file. It is needed only if the server's certificate is from a private CA.
        verify=os.environ.get('APP_LOCKHOLM_CA_BUNDLE') or None,
    )


def main(bucket, path, queue_url):
    s3 = lockholm_client('s3')
    sqs = boto3.client('sqs')
    key = Path(path).name
    s3.upload_file(path, bucket, key, ExtraArgs={'ServerSideEncryption': 'aws:kms'})
    sqs.send_message(QueueUrl=queue_url, MessageBody=f's3://{bucket}/{key}')


if __name__ == '__main__':
    if len(sys.argv) != 4:
        sys.exit('usage: two_credentials.py BUCKET FILE QUEUE_URL')
    main(*sys.argv[1:])
