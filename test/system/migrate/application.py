"""An account and its application, which know nothing of Lockholm.

Usage: application.py build | write | read KEY_ARN
"""
import base64
import json
import sys
from datetime import datetime, timedelta, timezone
from pathlib import Path

import aws_encryption_sdk
import boto3
from aws_encryption_sdk import CommitmentPolicy

kms, s3 = boto3.client('kms'), boto3.client('s3')
DATABASE = Path('blobs.jsonl')
# The two policies write the two versions of the message format.
MESSAGES = {
    'messages/v1': CommitmentPolicy.FORBID_ENCRYPT_ALLOW_DECRYPT,
    'messages/v2': CommitmentPolicy.REQUIRE_ENCRYPT_ALLOW_DECRYPT,
}


def add_row(text):
    context = {'table': 'cards'}
    blob = kms.encrypt(KeyId='alias/billing', Plaintext=text, EncryptionContext=context)['CiphertextBlob']
    row = {'CiphertextBlob': base64.b64encode(blob).decode(), 'EncryptionContext': context}
    with DATABASE.open('a') as database:
        database.write(json.dumps(row) + '\n')


def build():
    """Creates the key and the bucket, and prints the key's ARN."""
    key = kms.create_key()['KeyMetadata']['Arn']
    kms.create_alias(AliasName='alias/billing', TargetKeyId=key)
    s3.create_bucket(Bucket='invoices', ObjectLockEnabledForBucket=True)

    def put(name, body, **more):
        s3.put_object(Bucket='invoices', Key=name, Body=body, ServerSideEncryption='aws:kms', SSEKMSKeyId=key, **more)

    put('draft', 'draft')
    put('ledger', 'first', Tagging='year=2025', Metadata={'by': 'ann'})
    s3.delete_object(Bucket='invoices', Key='ledger')
    put('ledger', 'second', ObjectLockLegalHoldStatus='ON')
    until = datetime.now(timezone.utc).replace(microsecond=0) + timedelta(days=30)
    put('ledger', 'invoice 1\n', ContentType='text/plain', ObjectLockMode='COMPLIANCE', ObjectLockRetainUntilDate=until)
    for name, commitment in MESSAGES.items():
        client = aws_encryption_sdk.EncryptionSDKClient(commitment_policy=commitment)
        provider = aws_encryption_sdk.StrictAwsKmsMasterKeyProvider(key_ids=[key])
        put(name, client.encrypt(source=name, key_provider=provider, encryption_context={'für': 'test'})[0])
    add_row('first card')
    print(key)


def write():
    key = kms.describe_key(KeyId='alias/billing')['KeyMetadata']['Arn']
    s3.put_object(Bucket='invoices', Key='ledger', Body='invoice 1, corrected\n',
                  ServerSideEncryption='aws:kms', SSEKMSKeyId=key)
    add_row('last card')


def read(key):
    """Prints the messages and the rows of the database, decrypted."""
    found = {'database': []}
    for name, commitment in MESSAGES.items():
        client = aws_encryption_sdk.EncryptionSDKClient(commitment_policy=commitment)
        provider = aws_encryption_sdk.StrictAwsKmsMasterKeyProvider(key_ids=[key])
        message = s3.get_object(Bucket='invoices', Key=name)['Body'].read()
        found[name] = client.decrypt(source=message, key_provider=provider)[0].decode()
    for row in map(json.loads, DATABASE.read_text().splitlines()):
        reply = kms.decrypt(KeyId='alias/billing', CiphertextBlob=base64.b64decode(row['CiphertextBlob']),
                            EncryptionContext=row['EncryptionContext'])
        found['database'].append(reply['Plaintext'].decode())
    print(json.dumps(found))


{'build': build, 'write': write, 'read': read}[sys.argv[1]](*sys.argv[2:])
