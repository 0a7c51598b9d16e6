"""Lockholm's keys in moto's services, with the variables of docs/getting-started/testing.md."""

import os
import unittest

import boto3
from botocore.exceptions import ClientError

kms = boto3.client('kms')
secrets = boto3.client('secretsmanager')


class BesideMoto(unittest.TestCase):
    def setUp(self):
        self.key = kms.create_key()['KeyMetadata']['Arn']

    def refusal(self, call, **arguments):
        with self.assertRaises(ClientError) as caught:
            call(**arguments)
        return caught.exception.response['Error']

    def test_five_services_accept_the_key(self):
        secret = secrets.create_secret(Name='one', SecretString='s', KmsKeyId=self.key)['ARN']
        self.assertEqual(secrets.describe_secret(SecretId=secret)['KmsKeyId'], self.key)
        self.assertEqual(secret.split(':')[4], self.key.split(':')[4])

        ssm = boto3.client('ssm')
        ssm.put_parameter(Name='one', Value='p', Type='SecureString', KeyId=self.key)
        self.assertEqual(ssm.get_parameter(Name='one', WithDecryption=True)['Parameter']['Value'], 'p')

        sqs = boto3.client('sqs')
        queue = sqs.create_queue(QueueName='one', Attributes={'KmsMasterKeyId': self.key})['QueueUrl']
        sqs.send_message(QueueUrl=queue, MessageBody='m')
        self.assertEqual(sqs.receive_message(QueueUrl=queue)['Messages'][0]['Body'], 'm')

        table = boto3.client('dynamodb').create_table(
            TableName='one',
            KeySchema=[{'AttributeName': 'id', 'KeyType': 'HASH'}],
            AttributeDefinitions=[{'AttributeName': 'id', 'AttributeType': 'S'}],
            BillingMode='PAY_PER_REQUEST',
            SSESpecification={'Enabled': True, 'SSEType': 'KMS', 'KMSMasterKeyId': self.key},
        )
        self.assertEqual(table['TableDescription']['SSEDescription']['KMSMasterKeyArn'], self.key)

        sns = boto3.client('sns')
        topic = sns.create_topic(Name='one', Attributes={'KmsMasterKeyId': self.key})['TopicArn']
        self.assertEqual(sns.get_topic_attributes(TopicArn=topic)['Attributes']['KmsMasterKeyId'], self.key)

    def test_an_explicit_endpoint_reaches_the_kms_of_moto(self):
        explicit = boto3.client('kms', endpoint_url=os.environ['AWS_ENDPOINT_URL'])
        stray = explicit.create_key()['KeyMetadata']['Arn']
        self.assertEqual(self.refusal(kms.describe_key, KeyId=stray)['Code'], 'NotFoundException')

    def test_moto_ignores_a_disabled_key(self):
        secrets.create_secret(Name='two', SecretString='s', KmsKeyId=self.key)
        kms.disable_key(KeyId=self.key)
        self.assertEqual(self.refusal(kms.encrypt, KeyId=self.key, Plaintext=b'a')['Code'], 'DisabledException')
        self.assertEqual(secrets.get_secret_value(SecretId='two')['SecretString'], 's')

    def test_a_call_for_a_missing_service_points_to_the_guide(self):
        # These services use three protocols: JSON, query and REST.
        for service, call in [('sqs', 'list_queues'), ('sns', 'list_topics'), ('lambda', 'list_functions')]:
            client = boto3.client(service, endpoint_url=os.environ['AWS_ENDPOINT_URL_KMS'])
            self.assertIn('testing.md#beside-moto', self.refusal(getattr(client, call))['Message'])


if __name__ == '__main__':
    unittest.main()
