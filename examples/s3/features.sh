#!/usr/bin/env bash
# Tries the features of S3 in a new bucket, and removes it. It needs curl, and the aws command as docs/storage/s3-encryption.md sets it up.
# It writes note.txt and large.bin to the current folder.
set -euo pipefail

bucket=features-$RANDOM$RANDOM
aws s3 mb "s3://$bucket"
echo "for your eyes" > note.txt
aws s3 cp note.txt "s3://$bucket/2026/note.txt"

# Without a key id, SSE-KMS uses the managed key aws/s3.
aws s3 cp note.txt "s3://$bucket/managed.txt" --sse aws:kms
aws kms describe-key --key-id alias/aws/s3 --query KeyMetadata.KeyManager --output text

# This policy stops everyone from deleting under 2026/.
aws s3api put-bucket-policy --bucket "$bucket" --policy '{
  "Version": "2012-10-17",
  "Statement": [{
    "Effect": "Deny",
    "Principal": "*",
    "Action": "s3:DeleteObject",
    "Resource": "arn:aws:s3:::'"$bucket"'/2026/*"
  }]
}'
aws s3api get-bucket-policy --bucket "$bucket" --query Policy --output text
aws s3api delete-bucket-policy --bucket "$bucket"

# A public policy is refused until Block Public Access is off.
aws s3api delete-public-access-block --bucket "$bucket"
aws s3api put-bucket-policy --bucket "$bucket" --policy '{
  "Version": "2012-10-17",
  "Statement": [{
    "Effect": "Allow",
    "Principal": "*",
    "Action": "s3:GetObject",
    "Resource": "arn:aws:s3:::'"$bucket"'/public/*"
  }]
}'
aws s3 cp note.txt "s3://$bucket/public/note.txt"
curl --fail "$(aws configure get endpoint_url)/$bucket/public/note.txt"
aws s3api delete-bucket-policy --bucket "$bucket"

# ACLs cannot grant access, but some tools need them enabled.
aws s3api put-bucket-ownership-controls --bucket "$bucket" --ownership-controls 'Rules=[{ObjectOwnership=BucketOwnerPreferred}]'
aws s3api put-bucket-acl --bucket "$bucket" --acl private

# Large files are sent in parts.
head -c 20000000 /dev/urandom > large.bin
aws s3 cp large.bin "s3://$bucket/large.bin"
aws s3 cp "s3://$bucket/large.bin" - | cmp - large.bin

# A copy is encrypted as the request or the destination specifies.
aws s3 cp "s3://$bucket/2026/note.txt" "s3://$bucket/2026/copy.txt"
aws s3 mv "s3://$bucket/2026/copy.txt" "s3://$bucket/2027/note.txt"
aws s3 cp "s3://$bucket/2026/note.txt" "s3://$bucket/2026/note.txt" --sse aws:kms

# Let a web page use the bucket.
aws s3api put-bucket-cors --bucket "$bucket" --cors-configuration '{
  "CORSRules": [{
    "AllowedOrigins": ["https://app.example.com"],
    "AllowedMethods": ["GET", "PUT"],
    "AllowedHeaders": ["*"],
    "ExposeHeaders": ["ETag"]
  }]
}'
aws s3api get-bucket-cors --bucket "$bucket"

# Tag the bucket and an object.
aws s3api put-bucket-tagging --bucket "$bucket" --tagging 'TagSet=[{Key=team,Value=finance}]'
aws s3api put-object-tagging --bucket "$bucket" --key large.bin --tagging 'TagSet=[{Key=keep,Value=no}]'

# Delete objects with that tag after 30 days.
aws s3api put-bucket-lifecycle-configuration --bucket "$bucket" --lifecycle-configuration '{
  "Rules": [{
    "ID": "old",
    "Status": "Enabled",
    "Filter": {"Tag": {"Key": "keep", "Value": "no"}},
    "Expiration": {"Days": 30}
  }]
}'

# With versions, deleting only adds a marker. Removing the marker brings the object back.
aws s3api put-bucket-versioning --bucket "$bucket" --versioning-configuration Status=Enabled
aws s3 rm "s3://$bucket/2026/note.txt"
marker=$(aws s3api list-object-versions --bucket "$bucket" --prefix 2026/ --query 'DeleteMarkers[0].VersionId' --output text)
aws s3api delete-object --bucket "$bucket" --key 2026/note.txt --version-id "$marker"
aws s3 cp "s3://$bucket/2026/note.txt" -

# Remove every version, and the bucket.
aws s3 rm "s3://$bucket" --recursive
aws s3api delete-objects --bucket "$bucket" --delete "$(aws s3api list-object-versions --bucket "$bucket" --output json \
  --query '{Objects: [Versions, DeleteMarkers][][].{Key: Key, VersionId: VersionId}}')" --query 'length(Deleted)'
aws s3 rb "s3://$bucket"
