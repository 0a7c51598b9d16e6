"""A server with `--dev`, as code that was written for LocalStack or moto uses it: `python -m unittest boto3_dev`."""

import json
import unittest
import urllib.error
import urllib.request

import boto3
from botocore.client import Config
from botocore.exceptions import ClientError


def session(access_key_id='test', secret='test', token=None):
    return boto3.Session(access_key_id, secret, token, region_name='eu-central-1')


class DevTestCase(unittest.TestCase):
    def fails(self, code, call, **arguments):
        with self.assertRaises(ClientError) as caught:
            call(**arguments)
        self.assertEqual(caught.exception.response['Error']['Code'], code)

    def arn(self, *credentials):
        return session(*credentials).client('sts').get_caller_identity()['Arn']

    def test_any_credentials_are_the_root_of_the_first_account(self):
        for credentials in [('test', 'test'), ('x', 'y', 'z'), ('AKIAIOSFODNN7EXAMPLE', 's'), ('mock-key', 'm')]:
            with self.subTest(credentials[0]):
                self.assertEqual(self.arn(*credentials), 'arn:aws:iam::000000000000:root')

    def test_twelve_digits_are_an_account(self):
        kms = session('111122223333').client('kms')
        key = kms.create_key()['KeyMetadata']
        self.assertEqual(key['AWSAccountId'], '111122223333')
        self.fails('AccessDeniedException', session().client('kms').describe_key, KeyId=key['Arn'])

    def test_a_user_has_its_own_rights_whatever_the_secret(self):
        iam = session().client('iam')
        iam.create_user(UserName='reader')
        allowed = {'Effect': 'Allow', 'Action': 'kms:ListKeys', 'Resource': '*'}
        policy = json.dumps({'Version': '2012-10-17', 'Statement': [allowed]})
        iam.put_user_policy(UserName='reader', PolicyName='p', PolicyDocument=policy)
        key_id = iam.create_access_key(UserName='reader')['AccessKey']['AccessKeyId']
        kms = session(key_id).client('kms')
        kms.list_keys()
        self.fails('AccessDeniedException', kms.create_key)
        iam.update_access_key(UserName='reader', AccessKeyId=key_id, Status='Inactive')
        self.fails('UnrecognizedClientException', kms.list_keys)

    def test_a_session_is_the_role_that_it_was_made_for(self):
        iam = session().client('iam')
        trusted = {'Effect': 'Allow', 'Principal': {'AWS': '*'}, 'Action': 'sts:AssumeRole'}
        trust = json.dumps({'Version': '2012-10-17', 'Statement': [trusted]})
        role = iam.create_role(RoleName='worker', AssumeRolePolicyDocument=trust)['Role']['Arn']
        made = session().client('sts').assume_role(RoleArn=role, RoleSessionName='tester')['Credentials']
        worker = (made['AccessKeyId'], 'any', made['SessionToken'])
        self.assertEqual(self.arn(*worker), 'arn:aws:sts::000000000000:assumed-role/worker/tester')
        self.fails('AccessDeniedException', session(*worker).client('kms').list_keys)

    def test_objects_and_presigned_urls(self):
        s3 = session().client('s3', config=Config(s3={'addressing_style': 'path'}))
        s3.create_bucket(Bucket='uploads', CreateBucketConfiguration={'LocationConstraint': 'eu-central-1'})
        place = {'Bucket': 'uploads', 'Key': 'a b.txt'}
        put = urllib.request.Request(s3.generate_presigned_url('put_object', place), b'hello', method='PUT')
        self.assertEqual(urllib.request.urlopen(put).status, 200)
        url = s3.generate_presigned_url('get_object', place)
        with urllib.request.urlopen(url) as response:
            self.assertEqual(response.read(), b'hello')
        with self.assertRaises(urllib.error.HTTPError) as refused:
            urllib.request.urlopen(url.replace('X-Amz-Date=20', 'X-Amz-Date=19'))
        self.assertIn(b'expired', refused.exception.read())


if __name__ == '__main__':
    unittest.main()
