"""Grants with boto3, used by users and roles of two accounts."""

import os
import uuid

import boto3
from botocore.exceptions import ClientError
from boto3_iam import ALLOW_KMS, IamTestCase, policy, trusting


class Grants(IamTestCase):
    def grant(self, key, arn, *operations, **more):
        return self.kms.create_grant(KeyId=key, GranteePrincipal=arn, Operations=operations, **more)

    def test_a_grant_is_all_that_a_user_needs(self):
        name, arn, session = self.user()
        key, kms = self.key(), session.client('kms')
        self.fails('AccessDeniedException', kms.encrypt, KeyId=key, Plaintext=b'x')
        grant = self.grant(key, arn, 'Encrypt', 'Decrypt', RetiringPrincipal=arn)
        ciphertext = kms.encrypt(KeyId=key, Plaintext=b'x', GrantTokens=[grant['GrantToken']])['CiphertextBlob']
        self.assertEqual(kms.decrypt(CiphertextBlob=ciphertext)['Plaintext'], b'x')
        self.fails('AccessDeniedException', kms.describe_key, KeyId=key)
        denied = policy({'Effect': 'Deny', 'Action': 'kms:Decrypt', 'Resource': '*'})
        self.iam.put_user_policy(UserName=name, PolicyName='deny', PolicyDocument=denied)
        self.fails('AccessDeniedException', kms.decrypt, CiphertextBlob=ciphertext)
        [listed] = self.kms.list_grants(KeyId=key, GranteePrincipal=arn)['Grants']
        self.assertEqual((listed['GranteePrincipal'], listed['Operations']), (arn, ['Decrypt', 'Encrypt']))
        kms.retire_grant(GrantToken=grant['GrantToken'])
        self.fails('AccessDeniedException', kms.encrypt, KeyId=key, Plaintext=b'x')

    def test_a_role_of_another_account_needs_its_own_policy_too(self):
        guest = boto3.Session(os.environ['GUEST_ACCESS_KEY_ID'], os.environ['GUEST_SECRET_ACCESS_KEY'])
        iam, name = guest.client('iam'), f'r-{uuid.uuid4().hex[:12]}'
        account = guest.client('sts').get_caller_identity()['Account']
        user = iam.create_user(UserName=name)['User']
        access = iam.create_access_key(UserName=name)['AccessKey']
        iam.create_role(RoleName=name, AssumeRolePolicyDocument=trusting(user['Arn']))
        arn = f'arn:aws:iam::{account}:role/{name}'
        session = boto3.Session(access['AccessKeyId'], access['SecretAccessKey'])
        kms = self.assume(session, arn).client('kms')
        key = self.key()
        grant = self.grant(key, arn, 'GenerateDataKey', Constraints={'EncryptionContextSubset': {'tenant': 'one'}})
        ask = {'KeyId': key, 'KeySpec': 'AES_256', 'EncryptionContext': {'tenant': 'one'}}
        self.fails('AccessDeniedException', kms.generate_data_key, **ask)
        iam.put_role_policy(RoleName=name, PolicyName='kms', PolicyDocument=policy(ALLOW_KMS))
        kms.generate_data_key(**ask)
        self.fails('AccessDeniedException', kms.generate_data_key, **{**ask, 'EncryptionContext': {'tenant': 'two'}})
        self.fails('AccessDeniedException', session.client('kms').generate_data_key, **ask)
        self.kms.revoke_grant(KeyId=key, GrantId=grant['GrantId'])
        self.fails('AccessDeniedException', kms.generate_data_key, **ask)

    def test_reasons_do_not_tell_whether_the_key_of_another_account_exists(self):
        guest = boto3.Session(os.environ['GUEST_ACCESS_KEY_ID'], os.environ['GUEST_SECRET_ACCESS_KEY'])
        there = self.key()
        for key in (there, there[:-4] + '0000'):
            with self.assertRaises(ClientError) as caught:
                guest.client('kms').describe_key(KeyId=key)
            refused = caught.exception.response['ResponseMetadata']['RequestId']
            self.fails('InvalidAuthorizationMessageException', guest.client('sts').decode_authorization_message, EncodedMessage=refused)

    def test_s3_uses_a_key_by_the_grant_of_its_caller(self):
        name, arn, session = self.user()
        self.iam.put_user_policy(UserName=name, PolicyName='s3',
                                 PolicyDocument=policy({'Effect': 'Allow', 'Action': 's3:*', 'Resource': '*'}))
        key, bucket, s3 = self.key(), f'b-{uuid.uuid4().hex}', session.client('s3')
        boto3.client('s3').create_bucket(Bucket=bucket)
        put = {'Bucket': bucket, 'Key': 'k', 'Body': b'x', 'ServerSideEncryption': 'aws:kms', 'SSEKMSKeyId': key}
        self.fails('AccessDenied', s3.put_object, **put)
        grant = self.grant(key, arn, 'GenerateDataKey', 'Decrypt')
        s3.put_object(**put)
        self.assertEqual(s3.get_object(Bucket=bucket, Key='k')['Body'].read(), b'x')
        self.kms.revoke_grant(KeyId=key, GrantId=grant['GrantId'])
        self.fails('AccessDenied', s3.get_object, Bucket=bucket, Key='k')

    def test_a_new_user_with_an_old_name_has_none_of_its_grants(self):
        name, arn, session = self.user()
        key = self.key()
        self.grant(key, arn, 'Encrypt')
        [access] = self.iam.list_access_keys(UserName=name)['AccessKeyMetadata']
        self.iam.delete_access_key(UserName=name, AccessKeyId=access['AccessKeyId'])
        self.iam.delete_user(UserName=name)
        self.iam.create_user(UserName=name)
        made = self.iam.create_access_key(UserName=name)['AccessKey']
        again = boto3.Session(made['AccessKeyId'], made['SecretAccessKey']).client('kms')
        self.fails('AccessDeniedException', again.encrypt, KeyId=key, Plaintext=b'x')
        [listed] = self.kms.list_grants(KeyId=key)['Grants']
        self.assertRegex(listed['GranteePrincipal'], '^AIDA')
