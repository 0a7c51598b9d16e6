"""Creates resources of every kind in moto. Their names begin with the protection that the report should find."""
import io, json, zipfile
import boto3

OTHER = '444455556666'
c = lambda service, region='us-east-1': boto3.client(service, region_name=region)


def policy(principal, action, **more):
    statement = {'Effect': 'Allow', 'Principal': {'AWS': principal}, 'Action': action, **more}
    return json.dumps({'Version': '2012-10-17', 'Statement': [statement]})


kms = c('kms')
key = kms.create_key()['KeyMetadata']['Arn']
kms.create_alias(AliasName='alias/shop', TargetKeyId=key)
kms.create_grant(KeyId=key, GranteePrincipal=f'arn:aws:iam::{OTHER}:root', Operations=['Decrypt'])
role = c('iam').create_role(RoleName='vendor', AssumeRolePolicyDocument=policy(OTHER, 'sts:AssumeRole'))['Role']['Arn']

s3 = c('s3')
for name, rule in {'owned': {'SSEAlgorithm': 'AES256'}, 'managed': {'SSEAlgorithm': 'aws:kms'},
                   'kms': {'SSEAlgorithm': 'aws:kms', 'KMSMasterKeyID': 'alias/shop'}}.items():
    s3.create_bucket(Bucket=f'{name}-bucket')
    s3.put_bucket_encryption(Bucket=f'{name}-bucket', ServerSideEncryptionConfiguration={
        'Rules': [{'ApplyServerSideEncryptionByDefault': rule}]})
s3.put_bucket_policy(Bucket='owned-bucket', Policy=policy('*', 's3:GetObject', Resource='arn:aws:s3:::owned-bucket/www/*'))

ec2 = c('ec2')
volume = ec2.create_volume(AvailabilityZone='us-east-1a', Size=1)['VolumeId']
ec2.create_volume(AvailabilityZone='us-east-1a', Size=1, Encrypted=True, KmsKeyId=key)
snapshot = ec2.create_snapshot(VolumeId=volume)['SnapshotId']
ec2.modify_snapshot_attribute(SnapshotId=snapshot, Attribute='createVolumePermission', OperationType='add', GroupNames=['all'])

rds = c('rds')
login = {'MasterUsername': 'admin', 'MasterUserPassword': 'planted-secret-1'}
rds.create_db_instance(DBInstanceIdentifier='none-db', DBInstanceClass='db.t3.micro', Engine='postgres', BackupRetentionPeriod=0, **login)
rds.create_db_snapshot(DBInstanceIdentifier='none-db', DBSnapshotIdentifier='none-snapshot')
rds.modify_db_snapshot_attribute(DBSnapshotIdentifier='none-snapshot', AttributeName='restore', ValuesToAdd=[OTHER])
rds.create_db_cluster(DBClusterIdentifier='kms-cluster', Engine='aurora-postgresql', StorageEncrypted=True, KmsKeyId=key, **login)
rds.create_db_cluster_snapshot(DBClusterIdentifier='kms-cluster', DBClusterSnapshotIdentifier='kms-cluster-snapshot')

for name, more in {'owned': {}, 'kms': {'SSESpecification': {'Enabled': True, 'SSEType': 'KMS', 'KMSMasterKeyId': key}}}.items():
    c('dynamodb').create_table(TableName=f'{name}-table', BillingMode='PAY_PER_REQUEST', KeySchema=[{'AttributeName': 'id', 'KeyType': 'HASH'}],
                               AttributeDefinitions=[{'AttributeName': 'id', 'AttributeType': 'S'}], **more)

c('efs').create_file_system(CreationToken='files', Encrypted=True, KmsKeyId=key)
c('secretsmanager').create_secret(Name='managed-secret', SecretString='planted-secret-2')
c('secretsmanager').create_secret(Name='kms-secret', SecretString='planted-secret-2', KmsKeyId=key)
c('ssm').put_parameter(Name='owned-parameter', Type='String', Value='planted-secret-3')
c('ssm').put_parameter(Name='kms-parameter', Type='SecureString', Value='planted-secret-3', KeyId='alias/shop')
c('sqs').create_queue(QueueName='kms-queue', Attributes={'KmsMasterKeyId': key, 'Policy': policy('*', 'sqs:*')})
c('sns').create_topic(Name='owned-topic')
c('sns').create_topic(Name='managed-topic', Attributes={'KmsMasterKeyId': 'alias/aws/sns'})
c('logs').create_log_group(logGroupName='kms-logs', kmsKeyId=key)
c('logs', 'eu-west-1').create_log_group(logGroupName='owned-logs')
c('backup').create_backup_vault(BackupVaultName='kms-vault', EncryptionKeyArn=key)
c('ecr').create_repository(repositoryName='owned-images')
c('ecr').set_repository_policy(repositoryName='owned-images', policyText=policy('*', 'ecr:BatchGetImage'))
c('redshift').create_cluster(ClusterIdentifier='kms-warehouse', NodeType='ra3.xlplus', Encrypted=True, KmsKeyId=key, **login)

code = io.BytesIO()
with zipfile.ZipFile(code, 'w') as archive:
    archive.writestr('main.py', '')
runner = c('iam').create_role(RoleName='runner', AssumeRolePolicyDocument=policy('123456789012', 'sts:AssumeRole'))['Role']['Arn']
c('lambda').create_function(FunctionName='owned-function', Runtime='python3.12', Role=runner, Handler='main.run',
                            Code={'ZipFile': code.getvalue()}, Environment={'Variables': {'TOKEN': 'planted-secret-4'}})

c('eks').create_cluster(name='kms-kubernetes', roleArn=role, resourcesVpcConfig={},
                        encryptionConfig=[{'resources': ['secrets'], 'provider': {'keyArn': key}}])
c('kinesis').create_stream(StreamName='none-stream', ShardCount=1)
c('elasticache').create_replication_group(ReplicationGroupId='kms-cache', ReplicationGroupDescription='cache', AtRestEncryptionEnabled=True, KmsKeyId=key)
c('opensearch').create_domain(DomainName='kms-search', EncryptionAtRestOptions={'Enabled': True, 'KmsKeyId': key})
