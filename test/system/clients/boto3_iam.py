"""Users, roles, sessions and policies with boto3: `python -m unittest boto3_iam`, with a server's files in the environment."""

import json
import unittest
import uuid
from concurrent.futures import ThreadPoolExecutor
from urllib.request import Request, urlopen

import boto3
from botocore.config import Config
from botocore.exceptions import ClientError

ACCOUNT = '000000000000'
ALLOW_KMS = {'Effect': 'Allow', 'Action': 'kms:*', 'Resource': '*'}


def policy(*statements):
    return json.dumps({'Version': '2012-10-17', 'Statement': list(statements)})


def trusting(arn, **condition):
    statement = {'Effect': 'Allow', 'Principal': {'AWS': arn}, 'Action': ['sts:AssumeRole', 'sts:TagSession']}
    return policy({**statement, **({'Condition': condition} if condition else {})})


class IamTestCase(unittest.TestCase):
    def setUp(self):
        self.iam = boto3.client('iam')
        self.kms = boto3.client('kms')

    def fails(self, code, call, message='', **arguments):
        with self.assertRaises(ClientError) as caught:
            call(**arguments)
        error = caught.exception.response['Error']
        self.assertEqual(error['Code'], code, error)
        self.assertIn(message, error['Message'])

    def user(self, **more):
        """A new user, and a session with its access key."""
        name = f'u-{uuid.uuid4().hex[:12]}'
        arn = self.iam.create_user(UserName=name, **more)['User']['Arn']
        key = self.iam.create_access_key(UserName=name)['AccessKey']
        return name, arn, boto3.Session(key['AccessKeyId'], key['SecretAccessKey'])

    def role(self, arn, **condition):
        name = f'r-{uuid.uuid4().hex[:12]}'
        made = self.iam.create_role(RoleName=name, AssumeRolePolicyDocument=trusting(arn, **condition))
        return name, made['Role']['Arn']

    def key(self, **more):
        return self.kms.create_key(**more)['KeyMetadata']['Arn']

    def assume(self, session, arn, **more):
        made = session.client('sts').assume_role(RoleArn=arn, RoleSessionName='run', **more)['Credentials']
        return boto3.Session(made['AccessKeyId'], made['SecretAccessKey'], made['SessionToken'])


class Identity(IamTestCase):
    def test_a_user_begins_without_permissions(self):
        name, arn, session = self.user()
        self.assertEqual(session.client('sts').get_caller_identity()['Arn'], arn)
        key, kms = self.key(), session.client('kms')
        no_policy = f'User: {arn} is not authorized to perform: kms:Encrypt on resource: {key} because no identity-based policy allows'
        self.fails('AccessDeniedException', kms.encrypt, no_policy, KeyId=key, Plaintext=b'x')
        self.fails('AccessDenied', session.client('iam').list_users)
        self.iam.put_user_policy(UserName=name, PolicyName='kms', PolicyDocument=policy(ALLOW_KMS))
        kms.encrypt(KeyId=key, Plaintext=b'x')
        denied = policy(ALLOW_KMS, {'Effect': 'Deny', 'Action': 'kms:Encrypt', 'Resource': '*'})
        self.iam.put_user_policy(UserName=name, PolicyName='kms', PolicyDocument=denied)
        self.fails('AccessDeniedException', kms.encrypt, 'with an explicit deny in an identity-based policy', KeyId=key, Plaintext=b'x')

    def test_administrators_are_told_why_a_request_was_refused(self):
        name, arn, session = self.user()
        own = {**ALLOW_KMS, 'Sid': 'OwnTenant', 'Condition': {'StringEquals': {'kms:EncryptionContext:tenant': 'one'}}}
        self.iam.put_user_policy(UserName=name, PolicyName='daily', PolicyDocument=policy(own))
        with self.assertRaises(ClientError) as caught:
            session.client('kms').encrypt(KeyId=self.key(), Plaintext=b'x')
        refused = caught.exception.response['ResponseMetadata']['RequestId']
        reasons = json.loads(boto3.client('sts').decode_authorization_message(EncodedMessage=refused)['DecodedMessage'])
        self.assertEqual((reasons['explicitDeny'], reasons['context']['principal']['arn']), (False, arn))
        [almost] = reasons['failures']['items']
        self.assertEqual((almost['policy'], almost['statement']), (f'daily of user/{name}', own))
        self.assertEqual(almost['unmetConditions'], ['kms:EncryptionContext:tenant StringEquals one'])
        self.fails('AccessDenied', session.client('sts').decode_authorization_message, EncodedMessage=refused)

    def test_key_administrators_and_key_users_are_apart(self):
        _, administrator, admin = self.user()
        _, employee, use = self.user()
        everyone_of = {'Effect': 'Allow', 'Principal': {'AWS': f'arn:aws:iam::{ACCOUNT}:root'}, 'Action': 'kms:*', 'Resource': '*'}
        administers = {'Effect': 'Allow', 'Principal': {'AWS': administrator}, 'Resource': '*',
                       'Action': ['kms:Describe*', 'kms:Put*', 'kms:Disable*', 'kms:Enable*', 'kms:ScheduleKeyDeletion']}
        uses = {'Effect': 'Allow', 'Principal': {'AWS': employee}, 'Resource': '*',
                'Action': ['kms:Encrypt', 'kms:Decrypt', 'kms:GenerateDataKey*', 'kms:DescribeKey']}
        key = self.key(Policy=policy(everyone_of, administers, uses))
        ciphertext = use.client('kms').encrypt(KeyId=key, Plaintext=b'x')['CiphertextBlob']
        self.fails('AccessDeniedException', admin.client('kms').decrypt, CiphertextBlob=ciphertext)
        self.fails('AccessDeniedException', use.client('kms').disable_key, KeyId=key)
        admin.client('kms').disable_key(KeyId=key)
        admin.client('kms').enable_key(KeyId=key)
        self.assertEqual(use.client('kms').decrypt(CiphertextBlob=ciphertext)['Plaintext'], b'x')

    def test_conditions_on_the_regions_of_a_key(self):
        name, _, session = self.user()
        self.iam.put_user_policy(UserName=name, PolicyName='p', PolicyDocument=policy(
            {**ALLOW_KMS, 'Condition': {'StringNotEquals': {'aws:RequestedRegion': 'eu-west-2'}}},
            {**ALLOW_KMS, 'Effect': 'Deny', 'Condition': {'StringEquals': {'kms:ReplicaRegion': 'eu-west-3'}}},
            {**ALLOW_KMS, 'Effect': 'Deny', 'Condition': {'StringEquals': {'kms:PrimaryRegion': 'us-west-2'}}},
            {**ALLOW_KMS, 'Effect': 'Deny', 'Action': 'kms:Encrypt', 'Condition': {'StringEquals': {'kms:MultiRegionKeyType': 'REPLICA'}}},
        ))
        kms, key = session.client('kms'), self.key(MultiRegion=True)
        self.fails('AccessDeniedException', kms.replicate_key, 'kms:CreateKey', KeyId=key, ReplicaRegion='eu-west-2')
        self.fails('AccessDeniedException', kms.replicate_key, 'kms:ReplicateKey', KeyId=key, ReplicaRegion='eu-west-3')
        replica = kms.replicate_key(KeyId=key, ReplicaRegion='us-west-2')['ReplicaKeyMetadata']['Arn']
        kms.encrypt(KeyId=key, Plaintext=b'x')
        self.fails('AccessDeniedException', session.client('kms', 'us-west-2').encrypt, KeyId=replica, Plaintext=b'x')
        self.fails('AccessDeniedException', kms.update_primary_region, KeyId=key, PrimaryRegion='us-west-2')

    def test_aliases_and_tags_of_keys_need_rights_of_their_own(self):
        name, _, session = self.user()
        kms, old, new = session.client('kms'), self.key(), self.key()
        alias = f'alias/{name}'
        arn = f'arn:aws:kms:us-east-1:{ACCOUNT}:{alias}'

        def may(action, *resources):
            allowed = {'Effect': 'Allow', 'Action': action, 'Resource': list(resources)}
            self.iam.put_user_policy(UserName=name, PolicyName='p', PolicyDocument=policy(allowed))

        may('kms:*Alias', old)
        self.fails('AccessDeniedException', kms.create_alias, arn, AliasName=alias, TargetKeyId=old)
        may('kms:*Alias', old, arn)
        kms.create_alias(AliasName=alias, TargetKeyId=old)
        may('kms:*Alias', new, arn)
        self.fails('AccessDeniedException', kms.update_alias, old, AliasName=alias, TargetKeyId=new)
        self.fails('AccessDeniedException', kms.delete_alias, old, AliasName=alias)
        may('kms:*Alias', old, new, arn)
        kms.update_alias(AliasName=alias, TargetKeyId=new)
        kms.delete_alias(AliasName=alias)
        may('kms:CreateKey', '*')
        kms.create_key()
        self.fails('AccessDeniedException', kms.create_key, 'kms:TagResource', Tags=[{'TagKey': 'team', 'TagValue': 'blue'}])

        tags, primary = [{'TagKey': 'team', 'TagValue': 'blue'}], self.key(MultiRegion=True)
        replica = primary.replace('us-east-1', 'us-west-2')
        denied = {'Effect': 'Deny', 'Action': 'kms:TagResource', 'Resource': [f'arn:aws:kms:us-east-1:{ACCOUNT}:key/mrk-*', replica]}
        self.iam.put_user_policy(UserName=name, PolicyName='p', PolicyDocument=policy(ALLOW_KMS, denied))
        kms.create_key(Tags=tags)
        self.fails('AccessDeniedException', kms.create_key, 'kms:TagResource', MultiRegion=True, Tags=tags)
        self.fails('AccessDeniedException', kms.replicate_key, replica, KeyId=primary, ReplicaRegion='us-west-2', Tags=tags)

    def test_conditions_on_what_key_is_created(self):
        name, _, session = self.user()
        plain = {'StringEquals': {'kms:KeyOrigin': 'AWS_KMS', 'kms:KeyUsage': 'ENCRYPT_DECRYPT'}, 'Bool': {'kms:MultiRegion': 'false'}}
        self.iam.put_user_policy(UserName=name, PolicyName='p', PolicyDocument=policy(
            {**ALLOW_KMS, 'Action': 'kms:CreateKey', 'Condition': plain},
            {**ALLOW_KMS, 'Effect': 'Deny', 'Condition': {'StringLike': {'kms:KeySpec': 'RSA_*'}}},
        ))
        create = session.client('kms').create_key
        create()
        for key in [{'MultiRegion': True}, {'Origin': 'EXTERNAL'}, {'CustomerMasterKeySpec': 'RSA_2048', 'KeyUsage': 'ENCRYPT_DECRYPT'}]:
            self.fails('AccessDeniedException', create, 'kms:CreateKey', **key)

    def test_a_key_policy_without_the_account_shuts_out_its_other_policies(self):
        _, arn, session = self.user()
        only = {'Effect': 'Allow', 'Principal': {'AWS': arn}, 'Action': 'kms:*', 'Resource': '*'}
        key = self.key(Policy=policy(only), BypassPolicyLockoutSafetyCheck=True)
        self.fails('AccessDeniedException', self.kms.encrypt, 'no resource-based policy', KeyId=key, Plaintext=b'x')
        session.client('kms').encrypt(KeyId=key, Plaintext=b'x')

    def test_conditions_on_encryption_context_tags_and_aliases(self):
        name, _, session = self.user(Tags=[{'Key': 'team', 'Value': 'blue'}])
        by_tag = {'StringEquals': {'aws:ResourceTag/team': '${aws:PrincipalTag/team}'}}
        by_context = {'StringEquals': {'kms:EncryptionContext:tenant': 'one'}}
        by_alias = {'ForAnyValue:StringLike': {'kms:ResourceAliases': 'alias/blue-*'}}
        self.iam.put_user_policy(UserName=name, PolicyName='p', PolicyDocument=policy(
            {**ALLOW_KMS, 'Action': 'kms:Encrypt', 'Condition': by_tag},
            {**ALLOW_KMS, 'Action': 'kms:GenerateDataKey', 'Condition': by_context},
            {**ALLOW_KMS, 'Action': 'kms:DescribeKey', 'Condition': by_alias},
        ))
        blue = self.key(Tags=[{'TagKey': 'team', 'TagValue': 'blue'}])
        red = self.key(Tags=[{'TagKey': 'team', 'TagValue': 'red'}])
        self.kms.create_alias(AliasName=f'alias/blue-{uuid.uuid4().hex}', TargetKeyId=blue)
        kms = session.client('kms')
        kms.encrypt(KeyId=blue, Plaintext=b'x')
        self.fails('AccessDeniedException', kms.encrypt, KeyId=red, Plaintext=b'x')
        kms.generate_data_key(KeyId=red, KeySpec='AES_256', EncryptionContext={'tenant': 'one'})
        self.fails('AccessDeniedException', kms.generate_data_key, KeyId=red, KeySpec='AES_256', EncryptionContext={'tenant': 'two'})
        kms.describe_key(KeyId=blue)
        self.fails('AccessDeniedException', kms.describe_key, KeyId=red)

    def test_a_local_program_cannot_claim_to_use_https(self):
        own = {**ALLOW_KMS, 'Principal': {'AWS': f'arn:aws:iam::{ACCOUNT}:root'}}
        insecure = {'Effect': 'Deny', 'Principal': '*', 'Action': 'kms:Encrypt', 'Resource': '*',
                    'Condition': {'Bool': {'aws:SecureTransport': 'false'}}}
        key, claims = self.key(Policy=policy(own, insecure)), boto3.client('kms')
        claims.meta.events.register('before-send.kms', lambda request, **_: request.headers.update({'X-Forwarded-Proto': 'https'}))
        self.fails('AccessDeniedException', claims.encrypt, 'explicit deny', KeyId=key, Plaintext=b'x')

    def test_conditions_and_objects_of_s3(self):
        name, _, session = self.user()
        bucket = f'b-{uuid.uuid4().hex}'
        root, s3 = boto3.client('s3'), session.client('s3')
        root.create_bucket(Bucket=bucket)
        for key in ('open/a', 'kept/a'):
            root.put_object(Bucket=bucket, Key=key, Body=b'x')
        everything = {'Effect': 'Allow', 'Action': 's3:*', 'Resource': f'arn:aws:s3:::{bucket}/*'}
        listing = {'Effect': 'Allow', 'Action': 's3:ListBucket', 'Resource': f'arn:aws:s3:::{bucket}',
                   'Condition': {'StringLike': {'s3:prefix': 'open/*'}}}
        deny = {'Effect': 'Deny', 'Resource': '*'}
        self.iam.put_user_policy(UserName=name, PolicyName='p', PolicyDocument=policy(
            everything, listing,
            {**deny, 'Action': 's3:DeleteObject', 'Resource': f'arn:aws:s3:::{bucket}/kept/*'},
            {**deny, 'Action': 's3:PutObject', 'Condition': {'StringNotEquals': {'s3:x-amz-server-side-encryption': 'AES256'}}},
            {**deny, 'Action': 's3:GetObject', 'Condition': {'Bool': {'aws:SecureTransport': 'false'}}},
        ))
        self.assertEqual(s3.list_objects_v2(Bucket=bucket, Prefix='open/')['KeyCount'], 1)
        self.fails('AccessDenied', s3.list_objects_v2, Bucket=bucket)
        self.fails('AccessDenied', s3.put_object, Bucket=bucket, Key='open/b', Body=b'x')
        s3.put_object(Bucket=bucket, Key='open/b', Body=b'x', ServerSideEncryption='AES256')
        upload = {'Bucket': bucket, 'Key': 'open/parts'}
        upload['UploadId'] = s3.create_multipart_upload(**upload, ServerSideEncryption='AES256')['UploadId']
        s3.upload_part(**upload, PartNumber=1, Body=b'x')
        s3.abort_multipart_upload(**upload)
        self.fails('AccessDenied', s3.get_object, Bucket=bucket, Key='open/a')
        answer = s3.delete_objects(Bucket=bucket, Delete={'Objects': [{'Key': 'open/a'}, {'Key': 'kept/a'}]})
        self.assertEqual([each['Key'] for each in answer['Deleted']], ['open/a'])
        self.assertEqual([(each['Key'], each['Code']) for each in answer['Errors']], [('kept/a', 'AccessDenied')])
        self.assertEqual(root.list_objects_v2(Bucket=bucket, Prefix='kept/')['KeyCount'], 1)

    def test_a_bucket_readable_by_one_role_only(self):
        bucket = f'b-{uuid.uuid4().hex}'
        s3 = boto3.client('s3')
        s3.create_bucket(Bucket=bucket)
        s3.put_object(Bucket=bucket, Key='a', Body=b'x')
        self.fails('NoSuchBucketPolicy', s3.get_bucket_policy, Bucket=bucket)
        name, arn, session = self.user()
        _, role = self.role(arn)
        self.iam.put_user_policy(UserName=name, PolicyName='p', PolicyDocument=policy(
            {'Effect': 'Allow', 'Action': ['s3:*', 'sts:AssumeRole'], 'Resource': '*'}))
        objects = f'arn:aws:s3:::{bucket}/*'
        reads = {'Effect': 'Allow', 'Principal': {'AWS': role}, 'Action': 's3:GetObject', 'Resource': objects}
        others = {'Effect': 'Deny', 'Principal': '*', 'Action': 's3:GetObject', 'Resource': objects,
                  'Condition': {'ArnNotEquals': {'aws:PrincipalArn': role}}}
        put = {'Bucket': bucket}
        s3.put_bucket_policy(**put, Policy=policy(reads, others))
        self.assertEqual(json.loads(s3.get_bucket_policy(Bucket=bucket)['Policy'])['Statement'], [reads, others])
        self.assertFalse(s3.get_bucket_policy_status(Bucket=bucket)['PolicyStatus']['IsPublic'])
        reader = self.assume(session, role).client('s3')
        self.assertEqual(reader.get_object(Bucket=bucket, Key='a')['Body'].read(), b'x')
        self.fails('AccessDenied', reader.put_object, Bucket=bucket, Key='a', Body=b'y')
        self.fails('AccessDenied', session.client('s3').get_object, 'explicit deny in a resource-based policy', Bucket=bucket, Key='a')
        self.fails('AccessDenied', s3.get_object, Bucket=bucket, Key='a')
        self.fails('AccessDenied', s3.copy_object, Bucket=bucket, Key='b', CopySource=f'{bucket}/a')
        # The account's root is never locked out of the policy itself.
        s3.put_bucket_policy(**put, Policy=policy({**others, 'Action': 's3:*', 'Resource': [objects, objects[:-2]]}))
        self.fails('AccessDenied', s3.list_objects_v2, Bucket=bucket)
        s3.delete_bucket_policy(Bucket=bucket)
        self.assertEqual(s3.get_object(Bucket=bucket, Key='a')['Body'].read(), b'x')
        for code, statement in (
            ('AccessDenied', {**reads, 'Principal': '*'}),
            ('AccessDenied', {**reads, 'Principal': '*', 'Condition': {'Bool': {'aws:SecureTransport': 'true'}}}),
            ('MalformedPolicy', {**reads, 'Principal': {'AWS': f'{arn}-gone'}}),
            ('MalformedPolicy', {**reads, 'Resource': 'arn:aws:s3:::another/*'}),
            ('MalformedPolicy', {**reads, 'Action': 'kms:Decrypt'}),
        ):
            self.fails(code, s3.put_bucket_policy, **put, Policy=policy(statement))
        self.fails('MalformedPolicy', s3.put_bucket_policy, **put, Policy='{')
        closed = dict.fromkeys(('BlockPublicAcls', 'IgnorePublicAcls', 'BlockPublicPolicy', 'RestrictPublicBuckets'), True)
        s3.put_public_access_block(**put, PublicAccessBlockConfiguration=closed)

    def test_the_calls_that_terraform_makes(self):
        iam, tags = self.iam, [{'Key': 'team', 'Value': 'blue'}]
        name = f't-{uuid.uuid4().hex[:12]}'
        user, role, document = {'UserName': name}, {'RoleName': name}, policy(ALLOW_KMS)
        # aws_iam_policy: create and read, then a change, which makes a new version.
        made = {'PolicyArn': iam.create_policy(PolicyName=name, PolicyDocument=document, Tags=tags)['Policy']['Arn']}
        found = iam.get_policy(**made)['Policy']
        self.assertEqual([found['DefaultVersionId'], found['Tags']], ['v1', tags])
        self.assertEqual(iam.get_policy_version(**made, VersionId='v1')['PolicyVersion']['Document'], json.loads(document))
        self.assertEqual(len(iam.list_policy_versions(**made)['Versions']), 1)
        iam.create_policy_version(**made, PolicyDocument=document, SetAsDefault=True)
        # aws_iam_role with aws_iam_role_policy_attachment.
        trust = trusting(f'arn:aws:iam::{ACCOUNT}:root')
        iam.create_role(**role, AssumeRolePolicyDocument=trust, MaxSessionDuration=3600, Tags=tags)
        found = iam.get_role(**role)['Role']
        self.assertEqual([found['AssumeRolePolicyDocument'], found['Tags']], [json.loads(trust), tags])
        iam.attach_role_policy(**role, **made)
        self.assertEqual(iam.list_attached_role_policies(**role)['AttachedPolicies'], [{'PolicyName': name, **made}])
        iam.update_assume_role_policy(**role, PolicyDocument=trust)
        iam.update_role_description(**role, Description='changed')
        iam.update_role(**role, MaxSessionDuration=7200)
        iam.untag_role(**role, TagKeys=['team'])
        self.assertEqual(iam.get_role(**role)['Role']['Description'], 'changed')
        # aws_iam_user, which is renamed.
        iam.create_user(**user, Path='/', Tags=tags)
        iam.update_user(**user, NewUserName=f'{name}-new', NewPath='/staff/')
        user = {'UserName': f'{name}-new'}
        self.assertEqual(iam.get_user(**user)['User']['Path'], '/staff/')
        # All of it is destroyed. With force_destroy Terraform looks for credentials of every kind.
        self.assertEqual(iam.list_groups_for_user(**user)['Groups'], [])
        for operation, member in [
            ('list_mfa_devices', 'MFADevices'), ('list_ssh_public_keys', 'SSHPublicKeys'),
            ('list_signing_certificates', 'Certificates'), ('list_service_specific_credentials', 'ServiceSpecificCredentials'),
        ]:
            self.assertEqual(getattr(iam, operation)(**user)[member], [], operation)
            self.fails('NoSuchEntity', getattr(iam, operation), UserName='nobody')
        self.assertEqual(iam.list_virtual_mfa_devices(AssignmentStatus='Any')['VirtualMFADevices'], [])
        self.fails('NoSuchEntity', iam.delete_login_profile, 'Login Profile for User', **user)
        self.fails('NoSuchEntity', iam.get_account_password_policy)
        iam.delete_user(**user)
        self.fails('NoSuchEntity', iam.get_user, **user)
        iam.detach_role_policy(**role, **made)
        self.assertEqual(iam.list_instance_profiles_for_role(**role)['InstanceProfiles'], [])
        self.assertEqual(iam.list_role_policies(**role)['PolicyNames'], [])
        iam.delete_role(**role)
        self.fails('NoSuchEntity', iam.get_role, **role)
        for version in iam.list_policy_versions(**made)['Versions']:
            if not version['IsDefaultVersion']:
                iam.delete_policy_version(**made, VersionId=version['VersionId'])
        iam.delete_policy(**made)
        self.fails('NoSuchEntity', iam.get_policy, **made)

    def test_groups_and_boundaries(self):
        name, arn, session = self.user()
        group = f'g-{uuid.uuid4().hex[:12]}'
        self.iam.create_group(GroupName=group)
        managed = self.iam.create_policy(PolicyName=f'p-{uuid.uuid4().hex[:12]}', PolicyDocument=policy(ALLOW_KMS))['Policy']['Arn']
        self.iam.attach_group_policy(GroupName=group, PolicyArn=managed)
        self.fails('AccessDeniedException', session.client('kms').list_keys)
        self.iam.add_user_to_group(GroupName=group, UserName=name)
        session.client('kms').list_keys()
        self.iam.put_user_permissions_boundary(UserName=name, PermissionsBoundary='arn:aws:iam::aws:policy/AmazonS3FullAccess')
        self.fails('AccessDeniedException', session.client('kms').list_keys, 'no permissions boundary allows')
        self.iam.delete_user_permissions_boundary(UserName=name)
        version = self.iam.create_policy_version(PolicyArn=managed, SetAsDefault=True,
                                                 PolicyDocument=policy({**ALLOW_KMS, 'Action': 's3:*'}))
        self.assertEqual(version['PolicyVersion']['VersionId'], 'v2')
        self.fails('AccessDeniedException', session.client('kms').list_keys)
        self.fails('DeleteConflict', self.iam.delete_policy, PolicyArn=managed)
        self.fails('DeleteConflict', self.iam.delete_user, UserName=name)

    def test_the_root_user_has_the_date_of_its_account(self):
        root = self.iam.get_user()['User']
        self.assertEqual(root['UserId'], ACCOUNT)
        self.assertGreater(root['CreateDate'].year, 1970)

    def test_access_keys(self):
        name, _, session = self.user()
        sts = session.client('sts')
        [key] = self.iam.list_access_keys(UserName=name)['AccessKeyMetadata']
        self.iam.update_access_key(UserName=name, AccessKeyId=key['AccessKeyId'], Status='Inactive')
        self.fails('InvalidClientTokenId', sts.get_caller_identity)
        self.iam.update_access_key(UserName=name, AccessKeyId=key['AccessKeyId'], Status='Active')
        self.iam.update_user(UserName=name, NewUserName=f'{name}-new')
        self.assertTrue(sts.get_caller_identity()['Arn'].endswith(f':user/{name}-new'))
        self.iam.create_access_key(UserName=f'{name}-new')
        self.fails('LimitExceeded', self.iam.create_access_key, UserName=f'{name}-new')
        self.iam.delete_access_key(UserName=f'{name}-new', AccessKeyId=key['AccessKeyId'])
        self.fails('InvalidClientTokenId', sts.get_caller_identity)

    def test_the_last_use_of_an_access_key_is_known(self):
        name, _, session = self.user()
        key = session.get_credentials().access_key
        never = self.iam.get_access_key_last_used(AccessKeyId=key)['AccessKeyLastUsed']
        self.assertEqual((never['ServiceName'], never['Region']), ('N/A', 'N/A'))
        self.fails('AccessDeniedException', session.client('kms', region_name='eu-west-1').list_keys)
        used = self.iam.get_access_key_last_used(AccessKeyId=key)
        self.assertEqual(used['UserName'], name)
        last = used['AccessKeyLastUsed']
        self.assertEqual((last['ServiceName'], last['Region']), ('kms', 'eu-west-1'))
        self.assertIn('LastUsedDate', last)
        role, role_arn = self.role(self.iam.get_user(UserName=name)['User']['Arn'])
        self.assertEqual(self.iam.get_role(RoleName=role)['Role']['RoleLastUsed'], {})
        self.assume(session, role_arn).client('sts', region_name='eu-west-1').get_caller_identity()
        self.assertEqual(self.iam.get_role(RoleName=role)['Role']['RoleLastUsed']['Region'], 'eu-west-1')

    def test_roles_and_their_sessions(self):
        name, arn, session = self.user()
        role, role_arn = self.role(arn, StringEquals={'sts:ExternalId': 'agreed'})
        self.iam.put_role_policy(RoleName=role, PolicyName='kms', PolicyDocument=policy(ALLOW_KMS))
        self.fails('AccessDenied', session.client('sts').assume_role, RoleArn=role_arn, RoleSessionName='run')
        assumed = self.assume(session, role_arn, ExternalId='agreed')
        identity = assumed.client('sts').get_caller_identity()
        self.assertEqual(identity['Arn'], f'arn:aws:sts::{ACCOUNT}:assumed-role/{role}/run')
        assumed.client('kms').list_keys()
        reads = policy({'Effect': 'Allow', 'Action': 's3:*', 'Resource': '*'})
        limited = self.assume(session, role_arn, ExternalId='agreed', Policy=reads)
        self.fails('AccessDeniedException', limited.client('kms').list_keys, 'no session policy allows')
        revoked = {'Effect': 'Deny', 'Action': '*', 'Resource': '*', 'Condition': {'DateLessThan': {'aws:TokenIssueTime': '2999-01-01T00:00:00Z'}}}
        self.iam.put_role_policy(RoleName=role, PolicyName='revoke', PolicyDocument=policy(revoked))
        self.fails('AccessDeniedException', assumed.client('kms').list_keys, 'explicit deny')
        self.fails('ValidationError', session.client('sts').assume_role, RoleArn=role_arn, RoleSessionName='run', ExternalId='agreed', DurationSeconds=7200)

    def test_the_limits_of_session_policies_and_tokens(self):
        _, arn, session = self.user()
        _, role = self.role(arn)
        sts, boundless = session.client('sts'), boto3.client('sts')
        asked = {'RoleArn': role, 'RoleSessionName': 'run'}
        of_size = lambda size: policy(ALLOW_KMS).ljust(size)
        self.assertLessEqual(sts.assume_role(**asked, Policy=of_size(2048))['PackedPolicySize'], 100)
        long = "Member must have length less than or equal to 2048"
        self.fails('ValidationError', sts.assume_role, long, **asked, Policy=of_size(2049))
        self.fails('ValidationError', boundless.get_federation_token, long, Name='guest', Policy=of_size(2049))
        managed = [{'arn': 'arn:aws:iam::aws:policy/AdministratorAccess'}]
        sts.assume_role(**asked, Policy=of_size(2048 - len(managed[0]['arn'])), PolicyArns=managed)
        self.fails('PackedPolicyTooLarge', sts.assume_role, **asked, Policy=of_size(2048), PolicyArns=managed)
        self.fails('ValidationError', sts.assume_role, **asked, PolicyArns=managed * 11)
        for made in (sts.assume_role(**asked, MinimumSessionTokenSize=4096), boundless.get_session_token(MinimumSessionTokenSize=4096)):
            self.assertEqual(made['SessionTokenSize'], len(made['Credentials']['SessionToken']))
            self.assertGreaterEqual(made['SessionTokenSize'], 4096)
            self.assertEqual(made['SessionTokenUtilization'], 67)
            given = made['Credentials']
            boto3.Session(given['AccessKeyId'], given['SecretAccessKey'], given['SessionToken']).client('sts').get_caller_identity()

    def test_conditions_on_the_tags_of_a_role_and_of_a_new_bucket(self):
        name, arn, session = self.user()
        role, role_arn = self.role(arn)
        everything = {'Effect': 'Allow', 'Action': ['sts:*', 's3:CreateBucket'], 'Resource': '*'}
        deny = {'Effect': 'Deny', 'Action': 'sts:AssumeRole', 'Resource': '*'}
        tags = {'Effect': 'Allow', 'Action': 's3:TagResource', 'Resource': '*', 'Condition': {'StringEquals': {'aws:RequestTag/team': 'blue'}}}
        for key in ('aws:ResourceTag/level', 'iam:ResourceTag/level'):
            self.iam.untag_role(RoleName=role, TagKeys=['Level'])
            high = {**deny, 'Condition': {'StringEquals': {key: 'high'}}}
            self.iam.put_user_policy(UserName=name, PolicyName='p', PolicyDocument=policy(everything, high, tags))
            self.assume(session, role_arn)
            self.iam.tag_role(RoleName=role, Tags=[{'Key': 'Level', 'Value': 'high'}])
            self.fails('AccessDenied', self.assume, 'explicit deny', session=session, arn=role_arn)
        for team, fails in [('red', True), ('blue', False)]:
            create, bucket = session.client('s3').create_bucket, f'b-{uuid.uuid4().hex[:12]}'
            asked = {'Bucket': bucket, 'CreateBucketConfiguration': {'Tags': [{'Key': 'team', 'Value': team}]}}
            self.fails('AccessDenied', create, 's3:TagResource', **asked) if fails else create(**asked)
        self.fails('AccessDenied', create, 's3:PutBucketOwnershipControls', Bucket=f'{bucket}-2', ObjectOwnership='ObjectWriter')

    def test_conditions_on_mfa_and_on_the_region_of_a_new_bucket(self):
        name, arn, session = self.user()
        role, role_arn = self.role(arn)
        without_mfa = {'Effect': 'Deny', 'Action': 'kms:*', 'Resource': '*', 'Condition': {'Bool': {'aws:MultiFactorAuthPresent': 'false'}}}
        in_ireland = {'Effect': 'Deny', 'Action': 's3:*', 'Resource': '*', 'Condition': {'StringEquals': {'s3:LocationConstraint': 'eu-west-1'}}}
        rights = policy(ALLOW_KMS, {'Effect': 'Allow', 'Action': 's3:*', 'Resource': '*'}, without_mfa, in_ireland)
        self.iam.put_role_policy(RoleName=role, PolicyName='rights', PolicyDocument=rights)
        self.iam.put_user_policy(UserName=name, PolicyName='rights', PolicyDocument=rights)
        session.client('kms').list_keys()
        assumed = self.assume(session, role_arn)
        self.fails('AccessDeniedException', assumed.client('kms').list_keys, 'explicit deny')
        for region, fails in [('eu-west-1', True), ('eu-west-2', False)]:
            create, bucket = assumed.client('s3', region_name=region).create_bucket, f'b-{uuid.uuid4().hex[:12]}'
            asked = {'Bucket': bucket, 'CreateBucketConfiguration': {'LocationConstraint': region}}
            self.fails('AccessDenied', create, **asked) if fails else create(**asked)

    def test_a_session_token_cannot_be_changed(self):
        name, arn, session = self.user()
        made = session.client('sts').get_session_token()['Credentials']
        for token in [made['SessionToken'][:-4] + 'AAAA', made['SessionToken'] + 'A', 'x', 'LKS1.e30']:
            forged = boto3.Session(made['AccessKeyId'], made['SecretAccessKey'], token).client('sts')
            with self.assertRaises(ClientError) as caught:
                forged.get_caller_identity()
            self.assertEqual(caught.exception.response['ResponseMetadata']['HTTPStatusCode'], 403)
        right = boto3.Session(made['AccessKeyId'], made['SecretAccessKey'], made['SessionToken'])
        self.assertEqual(right.client('sts').get_caller_identity()['Arn'], arn)

    def test_a_new_user_with_an_old_name_has_none_of_its_rights(self):
        name, arn, session = self.user()
        role, role_arn = self.role(arn)
        self.assume(session, role_arn)
        [key] = self.iam.list_access_keys(UserName=name)['AccessKeyMetadata']
        self.iam.delete_access_key(UserName=name, AccessKeyId=key['AccessKeyId'])
        self.iam.delete_user(UserName=name)
        trusted = self.iam.get_role(RoleName=role)['Role']['AssumeRolePolicyDocument']
        self.assertRegex(trusted['Statement'][0]['Principal']['AWS'], '^AIDA')
        self.iam.create_user(UserName=name)
        made = self.iam.create_access_key(UserName=name)['AccessKey']
        again = boto3.Session(made['AccessKeyId'], made['SecretAccessKey']).client('sts')
        self.fails('AccessDenied', again.assume_role, RoleArn=role_arn, RoleSessionName='run')

    def test_answers_are_those_of_the_service(self):
        name, iam = f'a-{uuid.uuid4().hex[:12]}', self.iam
        trust, missing = trusting(f'arn:aws:iam::{ACCOUNT}:root'), f'arn:aws:iam::{ACCOUNT}:policy/missing'
        made = iam.create_policy(PolicyName=name, PolicyDocument=policy(ALLOW_KMS))['Policy']['Arn']
        again = f'A policy called {name} already exists. Duplicate names are not allowed.'
        self.fails('EntityAlreadyExists', iam.create_policy, again, PolicyName=name, PolicyDocument=policy(ALLOW_KMS))
        role = iam.create_role(RoleName=name, AssumeRolePolicyDocument=trust, PermissionsBoundary=made)['Role']
        self.assertNotIn('MaxSessionDuration', role)
        self.assertEqual(role['PermissionsBoundary'], {'PermissionsBoundaryType': 'Policy', 'PermissionsBoundaryArn': made})
        self.assertEqual(iam.get_role(RoleName=name)['Role']['MaxSessionDuration'], 3600)
        for document, message in [('{', 'This policy contains invalid Json'), ('{}', 'Syntax errors in policy.')]:
            self.fails('MalformedPolicyDocument', iam.update_assume_role_policy, message, RoleName=name, PolicyDocument=document)
        self.fails('ValidationError', iam.attach_role_policy, 'Invalid ARN:  Could not be parsed!', RoleName=name, PolicyArn=name * 2)
        self.fails('NoSuchEntity', iam.attach_role_policy, f'Policy {missing} does not exist or is not attachable.', RoleName=name, PolicyArn=missing)
        self.fails('NoSuchEntity', iam.delete_policy, f'Policy {missing} was not found.', PolicyArn=missing)
        # Lists leave out what the operations for one resource show.
        iam.create_user(UserName=name, Path=f'/{name}/', PermissionsBoundary=made)
        self.assertNotIn('PermissionsBoundary', iam.list_users(PathPrefix=f'/{name}/')['Users'][0])
        self.assertEqual(iam.get_policy(PolicyArn=made)['Policy']['Tags'], [])
        issuer = f'https://{name}.example'
        iam.create_open_id_connect_provider(Url=issuer)
        self.fails('EntityAlreadyExists', iam.create_open_id_connect_provider, f'Provider with url {issuer} already exists.', Url=issuer)
        self.fails('ValidationError', iam.create_open_id_connect_provider, 'Invalid Open ID Connect Provider URL', Url=name)
        # An inline policy can have the older version, a managed policy cannot.
        old = json.dumps({'Statement': [ALLOW_KMS]})
        iam.put_role_policy(RoleName=name, PolicyName='old', PolicyDocument=old)
        self.fails('MalformedPolicyDocument', iam.create_policy, 'version 2012-10-17 or greater', PolicyName=f'{name}-old', PolicyDocument=old)

    def test_a_presigned_identity_is_answered_in_json_to_who_accepts_only_that(self):
        sts = boto3.client('sts')
        url = sts.generate_presigned_url('get_caller_identity', HttpMethod='GET')
        request = Request(url, headers={'Accept': 'application/json'})
        with urlopen(request) as answer:
            self.assertEqual(answer.headers['Content-Type'], 'application/json')
            found = json.load(answer)['GetCallerIdentityResponse']
        self.assertEqual(found['GetCallerIdentityResult']['Arn'], f'arn:aws:iam::{ACCOUNT}:root')
        self.assertIn('RequestId', found['ResponseMetadata'])

    def test_lists_are_paged_and_errors_are_named(self):
        prefix = f'/{uuid.uuid4().hex}/'
        for number in range(5):
            self.iam.create_user(UserName=f'{prefix[1:9]}-{number}', Path=prefix)
        pages = self.iam.get_paginator('list_users').paginate(PathPrefix=prefix, PaginationConfig={'PageSize': 2})
        listed = [user['UserName'] for page in pages for user in page['Users']]
        self.assertEqual(listed, [f'{prefix[1:9]}-{number}' for number in range(5)])
        self.fails('NoSuchEntity', self.iam.get_user, 'The user with name nobody cannot be found.', UserName='nobody')
        self.fails('EntityAlreadyExists', self.iam.create_user, UserName=listed[0].upper())
        self.fails('MalformedPolicyDocument', self.iam.create_policy, PolicyName='x', PolicyDocument='{}')
        summary = self.iam.get_account_summary()['SummaryMap']
        self.assertGreaterEqual(summary['Users'], 5)

    def test_auditors_see_the_documents_of_all_that_is_attached(self):
        name, arn, _ = self.user()
        reads = 'arn:aws:iam::aws:policy/AWSCloudHSMReadOnlyAccess'
        self.iam.attach_user_policy(UserName=name, PolicyArn=reads)
        details = [self.iam.get_account_authorization_details(**given) for given in ({}, {'Filter': ['AWSManagedPolicy']})]
        for listed in details:
            [found] = [each for each in listed['Policies'] if each['Arn'] == reads]
            self.assertEqual(found['AttachmentCount'], 1)
            self.assertIn('Statement', found['PolicyVersionList'][0]['Document'])
        self.assertEqual(details[1]['UserDetailList'], [])
        listed = self.iam.list_policies(Scope='AWS')['Policies']
        self.assertEqual(len({each['PolicyId'] for each in listed}), len(listed))
        limited = policy({**ALLOW_KMS, 'Condition': {'IpAddress': {'aws:SourceIp': '10.0.0.0/8'}}})
        simulated = {'PolicySourceArn': arn, 'PolicyInputList': [limited]}
        [result] = self.iam.simulate_principal_policy(**simulated, ActionNames=['kms:Encrypt'])['EvaluationResults']
        self.assertEqual((result['EvalDecision'], result['MissingContextValues']), ('implicitDeny', ['aws:SourceIp']))
        self.fails('InvalidInput', self.iam.simulate_principal_policy, **simulated, ActionNames=['kms:*'])
        excluded = [{'PolicyArn': reads}]
        self.fails('InvalidInput', self.iam.simulate_principal_policy, **simulated, ActionNames=['kms:Encrypt'], PolicyExclusionList=excluded)
        levels = [{'ServiceControlPolicyInputList': [policy({**ALLOW_KMS, 'Action': action})]} for action in ['*', 's3:*']]
        custom = {'PolicyInputList': [policy(ALLOW_KMS)], 'ActionNames': ['kms:Encrypt']}
        for given, decision in [({}, 'allowed'), ({'OrderedOrganizationPolicyInputList': levels}, 'implicitDeny')]:
            [result] = self.iam.simulate_custom_policy(**custom, **given)['EvaluationResults']
            self.assertEqual(result['EvalDecision'], decision)
        actions, arns = ['kms:Encrypt', 's3:GetObject'], [f'arn:aws:s3:::{i}' for i in range(7)]
        pages = self.iam.get_paginator('simulate_custom_policy').paginate(
            PolicyInputList=[policy(ALLOW_KMS)], ActionNames=actions, ResourceArns=arns, PaginationConfig={'PageSize': 3})
        pairs = [(each['EvalActionName'], each['EvalResourceName']) for each in pages.search('EvaluationResults')]
        self.assertEqual(pairs, [(action, each) for action in actions for each in arns])

    def test_providers_and_instance_profiles_have_tags(self):
        name, tags = uuid.uuid4().hex, [{'Key': 'team', 'Value': 'blue'}]
        profile = {'InstanceProfileName': name}
        self.iam.create_instance_profile(**profile)
        self.iam.tag_instance_profile(**profile, Tags=tags)
        self.assertEqual(self.iam.get_instance_profile(**profile)['InstanceProfile']['Tags'], tags)
        self.iam.untag_instance_profile(**profile, TagKeys=['team'])
        self.assertEqual(self.iam.list_instance_profile_tags(**profile)['Tags'], [])
        made = self.iam.create_open_id_connect_provider(Url=f'https://{name}.example.com', ClientIDList=['a'])
        provider = {'OpenIDConnectProviderArn': made['OpenIDConnectProviderArn']}
        self.iam.tag_open_id_connect_provider(**provider, Tags=tags)
        self.assertEqual(self.iam.list_open_id_connect_provider_tags(**provider)['Tags'], tags)
        self.assertEqual(self.iam.get_open_id_connect_provider(**provider)['Tags'], tags)
        self.iam.untag_open_id_connect_provider(**provider, TagKeys=['team'])
        # A policy that denies the ARN is not got round by another case.
        other = {'OpenIDConnectProviderArn': provider['OpenIDConnectProviderArn'].replace(name, name.upper())}
        self.fails('NoSuchEntity', self.iam.get_open_id_connect_provider, **other)
        self.iam.delete_open_id_connect_provider(**other)
        self.iam.get_open_id_connect_provider(**provider)

    def test_conditions_of_iam_itself_bind_a_delegated_administrator(self):
        name, arn, session = self.user()
        iam = session.client('iam')
        admin = 'arn:aws:iam::aws:policy/AdministratorAccess'
        limit = self.iam.create_policy(PolicyName=f'p-{uuid.uuid4().hex}', PolicyDocument=policy(ALLOW_KMS))['Policy']['Arn']

        def deny(action, **condition):
            return {'Effect': 'Deny', 'Action': action, 'Resource': '*', 'Condition': condition}

        self.iam.put_user_policy(UserName=name, PolicyName='p', PolicyDocument=policy(
            {'Effect': 'Allow', 'Action': 'iam:*', 'Resource': '*'},
            deny('iam:AttachUserPolicy', ArnEquals={'iam:PolicyARN': admin}),
            deny(['iam:CreateUser', 'iam:PutUserPolicy'], StringNotEquals={'iam:PermissionsBoundary': limit}),
            deny('iam:*', StringEquals={'aws:ResourceTag/locked': 'yes'}),
            deny('iam:TagUser', StringEquals={'aws:RequestTag/locked': 'yes'}),
            deny(['iam:DeleteRole', 'iam:*Update*'], ArnEquals={'iam:PermissionsBoundary': limit}),
        ))
        role, _ = self.role(arn)
        self.iam.put_role_permissions_boundary(RoleName=role, PermissionsBoundary=limit)
        self.fails('AccessDenied', iam.delete_role, 'explicit deny', RoleName=role)
        self.fails('AccessDenied', iam.update_assume_role_policy, 'explicit deny', RoleName=role, PolicyDocument=trusting(arn))
        self.fails('AccessDenied', iam.update_role, 'explicit deny', RoleName=role, Description='x')
        self.fails('AccessDenied', iam.attach_user_policy, 'explicit deny', UserName=name, PolicyArn=admin)
        self.fails('AccessDenied', iam.create_user, 'explicit deny', UserName=f'{name}-a')
        iam.create_user(UserName=f'{name}-a', PermissionsBoundary=limit)
        iam.put_user_policy(UserName=f'{name}-a', PolicyName='p', PolicyDocument=policy(ALLOW_KMS))
        self.fails('AccessDenied', iam.put_user_policy, UserName=name, PolicyName='q', PolicyDocument=policy(ALLOW_KMS))
        locked, _, _ = self.user(Tags=[{'Key': 'Locked', 'Value': 'yes'}])
        self.fails('AccessDenied', iam.create_access_key, 'explicit deny', UserName=locked)
        tags = [{'Key': 'locked', 'Value': 'yes'}]
        self.fails('AccessDenied', iam.tag_user, UserName=name, Tags=tags)
        self.fails('AccessDenied', iam.create_user, 'iam:TagUser', UserName=f'{name}-b', PermissionsBoundary=limit, Tags=tags)

    def test_no_spelling_of_a_principal_outlives_its_user(self):
        name, arn, session = self.user()
        role, role_arn = self.role(arn)
        role_session = f'arn:aws:sts::{ACCOUNT}:assumed-role/{role}/run'
        everyone_of = {'Effect': 'Allow', 'Principal': {'AWS': f'arn:aws:iam::{ACCOUNT}:root'}, 'Action': 'kms:*', 'Resource': '*'}

        def key_for(principal):
            uses = {'Effect': 'Allow', 'Principal': {'AWS': 'WHO'}, 'Action': 'kms:Encrypt', 'Resource': '*'}
            return self.key(Policy=policy(everyone_of, uses).replace('WHO', principal))

        for other in [arn.replace('arn:aws:', 'arn:aws-cn:'), arn.replace(':iam:', ':sts:'), arn.upper().replace('ARN:AWS:IAM', 'arn:aws:iam').replace('USER', 'user')]:
            self.fails('MalformedPolicyDocumentException', key_for, principal=other)
        keys = [key_for(each) for each in [arn, arn.replace('/', '\\/'), arn.replace('user', '\\u0075ser')]]
        session_key = key_for(role_session)
        self.assertIn(role_session, self.kms.get_key_policy(KeyId=session_key)['Policy'])
        for key in keys:
            session.client('kms').encrypt(KeyId=key, Plaintext=b'x')
        self.assume(session, role_arn).client('kms').encrypt(KeyId=session_key, Plaintext=b'x')
        for key in self.iam.list_access_keys(UserName=name)['AccessKeyMetadata']:
            self.iam.delete_access_key(UserName=name, AccessKeyId=key['AccessKeyId'])
        self.iam.delete_user(UserName=name)
        self.iam.delete_role(RoleName=role)
        self.iam.create_user(UserName=name)
        self.iam.create_role(RoleName=role, AssumeRolePolicyDocument=trusting(arn))
        made = self.iam.create_access_key(UserName=name)['AccessKey']
        again = boto3.Session(made['AccessKeyId'], made['SecretAccessKey'])
        for key in keys:
            self.fails('AccessDeniedException', again.client('kms').encrypt, KeyId=key, Plaintext=b'x')
        self.fails('AccessDeniedException', self.assume(again, role_arn).client('kms').encrypt, KeyId=session_key, Plaintext=b'x')

    def test_a_chain_of_roles_keeps_what_was_set_first(self):
        _, arn, session = self.user()
        whole_account = json.loads(trusting(f'arn:aws:iam::{ACCOUNT}:root'))
        whole_account['Statement'][0]['Action'] = 'sts:*'
        names = [f'r-{uuid.uuid4().hex[:12]}' for _ in range(2)]
        first, second = [self.iam.create_role(RoleName=each, Path='/team/', AssumeRolePolicyDocument=json.dumps(whole_account))['Role']['Arn'] for each in names]
        chain = policy({'Effect': 'Allow', 'Action': 'sts:*', 'Resource': '*'})
        self.iam.put_role_policy(RoleName=names[0], PolicyName='p', PolicyDocument=chain)
        self.iam.put_user_policy(UserName=arn.split('/')[-1], PolicyName='p', PolicyDocument=chain)
        red = self.assume(session, first, Tags=[{'Key': 'team', 'Value': 'red'}], TransitiveTagKeys=['TEAM'], SourceIdentity='alice')
        assume = red.client('sts').assume_role
        conflict = "One of the specified transitive tag keys can't be set"
        self.fails('InvalidParameterValue', assume, conflict, RoleArn=second, RoleSessionName='two', Tags=[{'Key': 'Team', 'Value': 'blue'}])
        self.fails('InvalidParameterValue', assume, RoleArn=second, RoleSessionName='two', TransitiveTagKeys=['other'])
        self.fails('AccessDenied', assume, RoleArn=second, RoleSessionName='two', SourceIdentity='mallory')
        self.assertEqual(assume(RoleArn=second, RoleSessionName='two')['SourceIdentity'], 'alice')
        message = f'sts:AssumeRole on resource: {second}0 because no resource-based policy allows'
        self.fails('AccessDenied', assume, message, RoleArn=f'{second}0', RoleSessionName='two')
        by_arn = {'Effect': 'Deny', 'Action': '*', 'Resource': '*', 'Condition': {'ArnEquals': {'aws:PrincipalArn': first}}}
        self.iam.put_role_policy(RoleName=names[0], PolicyName='deny', PolicyDocument=policy(by_arn))
        self.fails('AccessDenied', assume, 'explicit deny', RoleArn=second, RoleSessionName='two')

    def test_sessions_of_a_user_cannot_make_themselves_permanent(self):
        name, _, session = self.user()
        everything = policy({'Effect': 'Allow', 'Action': '*', 'Resource': '*'})
        self.iam.put_user_policy(UserName=name, PolicyName='p', PolicyDocument=everything)
        sts = session.client('sts')
        for made in [sts.get_session_token(), sts.get_federation_token(Name='guest', Policy=everything)]:
            given = made['Credentials']
            temporary = boto3.Session(given['AccessKeyId'], given['SecretAccessKey'], given['SessionToken'])
            temporary.client('kms').list_keys()
            self.fails('InvalidClientTokenId', temporary.client('iam').create_access_key, UserName=name)

    def test_a_federated_user_of_the_root_may_do_what_its_session_policies_allow(self):
        made = self.iam.create_policy(PolicyName=uuid.uuid4().hex, PolicyDocument=policy({**ALLOW_KMS, 'Action': 'kms:CreateKey'}))
        sts, key = boto3.client('sts'), self.key()

        def kms(**given):
            token = sts.get_federation_token(Name='guest', **given)['Credentials']
            return boto3.Session(token['AccessKeyId'], token['SecretAccessKey'], token['SessionToken']).client('kms')

        self.fails('AccessDeniedException', kms().describe_key, KeyId=key)
        long = sts.get_federation_token(Name='guest', Policy=policy({**ALLOW_KMS, 'Sid': 'x' * 1900}))
        self.assertLess(len(long['Credentials']['SessionToken']), 4000)
        guest = kms(Policy=policy({**ALLOW_KMS, 'Resource': key}))
        guest.describe_key(KeyId=key)
        self.fails('AccessDeniedException', guest.describe_key, KeyId=self.key())
        guest = kms(PolicyArns=[{'arn': made['Policy']['Arn']}])
        guest.create_key()
        self.fails('AccessDeniedException', guest.describe_key, KeyId=key)

    def test_a_federated_user_has_tags_only_with_the_right_to_give_them(self):
        name, _, session = self.user()
        sts, tags = session.client('sts'), [{'Key': 'team', 'Value': 'blue'}]
        federates = {'Effect': 'Allow', 'Action': 'sts:GetFederationToken', 'Resource': '*'}
        self.iam.put_user_policy(UserName=name, PolicyName='p', PolicyDocument=policy(federates))
        sts.get_federation_token(Name='guest')
        self.fails('AccessDenied', sts.get_federation_token, 'sts:TagSession', Name='guest', Tags=tags)
        gives = {**federates, 'Action': 'sts:TagSession', 'Condition': {'StringEquals': {'aws:RequestTag/team': 'blue'}}}
        self.iam.put_user_policy(UserName=name, PolicyName='p', PolicyDocument=policy(federates, gives))
        sts.get_federation_token(Name='guest', Tags=tags)
        self.fails('AccessDenied', sts.get_federation_token, Name='guest', Tags=[{'Key': 'team', 'Value': 'red'}])

    def test_long_names_and_tags_are_paged(self):
        name, _, _ = self.user(Tags=[{'Key': 'ᄀ' * 120 + str(number), 'Value': ''} for number in range(3)])
        for _ in range(3):
            made = self.iam.create_policy(PolicyName=uuid.uuid4().hex, Path=f'/{"q" * 500}/', PolicyDocument=policy(ALLOW_KMS))
            self.iam.attach_user_policy(UserName=name, PolicyArn=made['Policy']['Arn'])
        for operation, member in [('list_user_tags', 'Tags'), ('list_attached_user_policies', 'AttachedPolicies')]:
            pages = self.iam.get_paginator(operation).paginate(UserName=name, PaginationConfig={'PageSize': 1})
            self.assertEqual(sum(len(page[member]) for page in pages), 3)
        pages = self.iam.get_paginator('list_policies').paginate(Scope='Local', PathPrefix=f'/{"q" * 500}/', PaginationConfig={'PageSize': 1})
        self.assertGreaterEqual(sum(len(page['Policies']) for page in pages), 3)

    def test_a_role_is_passed_on_only_with_the_right_to(self):
        name, _, session = self.user()
        role, role_arn = self.role(f'arn:aws:iam::{ACCOUNT}:root')
        self.iam.create_instance_profile(InstanceProfileName=role)
        add = {'InstanceProfileName': role, 'RoleName': role}
        adds = {'Effect': 'Allow', 'Action': 'iam:AddRoleToInstanceProfile', 'Resource': '*'}
        self.iam.put_user_policy(UserName=name, PolicyName='p', PolicyDocument=policy(adds))
        call = session.client('iam').add_role_to_instance_profile
        self.fails('AccessDenied', call, f'iam:PassRole on resource: {role_arn} because', **add)
        passes = {'Effect': 'Allow', 'Action': 'iam:PassRole', 'Resource': role_arn,
                  'Condition': {'StringEquals': {'iam:PassedToService': 'ec2.amazonaws.com'}, 'Null': {'constructor': 'true'}}}
        self.iam.put_user_policy(UserName=name, PolicyName='p', PolicyDocument=policy(adds, passes))
        call(**add)

    def test_a_new_name_or_path_needs_the_right_to_it(self):
        name, arn, session = self.user()
        group = self.iam.create_group(GroupName=name)['Group']['Arn']
        updates = {'Effect': 'Allow', 'Action': ['iam:UpdateUser', 'iam:UpdateGroup'], 'Resource': [arn, group]}
        self.iam.put_user_policy(UserName=name, PolicyName='p', PolicyDocument=policy(updates))
        iam = session.client('iam')
        self.fails('AccessDenied', iam.update_user, f'user/admins/{name}', UserName=name, NewPath='/admins/')
        self.fails('AccessDenied', iam.update_user, UserName=name, NewUserName=f'{name}-new')
        self.fails('AccessDenied', iam.update_group, GroupName=name, NewGroupName=f'{name}-new')
        iam.update_user(UserName=name, NewUserName=name, NewPath='/')
        updates['Resource'] = f'arn:aws:iam::{ACCOUNT}:*'
        self.iam.put_user_policy(UserName=name, PolicyName='p', PolicyDocument=policy(updates))
        iam.update_group(GroupName=name, NewGroupName=f'{name}-new')

    def test_what_would_be_ignored_is_refused(self):
        _, arn, session = self.user()
        _, role = self.role(arn)
        sts = session.client('sts')
        code = {'SerialNumber': f'arn:aws:iam::{ACCOUNT}:mfa/phone', 'TokenCode': '123456'}
        self.fails('AccessDenied', sts.get_session_token, 'unable to validate MFA code', **code)
        asked = {'RoleArn': role, 'RoleSessionName': 'run'}
        self.fails('AccessDenied', sts.assume_role, 'unable to validate MFA code', **asked, **code)
        context = {'ProviderArn': 'arn:aws:iam::aws:contextProvider/IdentityCenter', 'ContextAssertion': 'none'}
        self.fails('ValidationError', sts.assume_role, **asked, ProvidedContexts=[context])
        managed = [{'arn': 'arn:aws:iam::aws:policy/ReadOnlyAccess'}] * 11
        self.fails('ValidationError', sts.assume_role, **asked, PolicyArns=managed)
        for statement in [{'Action': 'sts:TagSessions'}, {'Action': 's3:GetObject'}]:
            trust = policy({'Effect': 'Allow', 'Principal': {'AWS': arn}, **statement})
            self.fails('MalformedPolicyDocument', self.iam.create_role, RoleName='x', AssumeRolePolicyDocument=trust)
        twice = policy(*[{**ALLOW_KMS, 'Sid': 'same'}] * 2)
        self.fails('MalformedPolicyDocument', self.iam.create_policy, 'must be unique', PolicyName='x', PolicyDocument=twice)
        unchecked = boto3.client('iam', config=Config(parameter_validation=False))
        self.fails('ValidationError', unchecked.create_user, UserName='a\x01')

    def test_two_calls_at_once_make_no_third_root_key(self):
        with ThreadPoolExecutor(6) as pool:
            made = [each for each in pool.map(self.root_key, range(6)) if each]
        for key in made:
            self.iam.delete_access_key(AccessKeyId=key)
        self.assertEqual(len(made), 1)

    def root_key(self, _):
        try:
            return boto3.Session().client('iam').create_access_key()['AccessKey']['AccessKeyId']
        except ClientError as error:
            self.assertEqual(error.response['Error']['Code'], 'LimitExceeded')
