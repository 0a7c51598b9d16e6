# A bucket that is encrypted under a KMS key, and a role that may read it. Nothing here is specific to Lockholm.

terraform {
  required_providers {
    aws = {
      source  = "hashicorp/aws"
      version = "~> 6.46"
    }
  }
}

variable "tags" {
  type    = map(string)
  default = { team = "finance", "cost centre" = "42", stage = "trial" }
}

provider "aws" {}

data "aws_caller_identity" "current" {}

resource "aws_iam_service_linked_role" "autoscaling" {
  aws_service_name = "autoscaling.amazonaws.com"
  tags             = var.tags
}

resource "aws_iam_role" "reader" {
  name = "reports-reader"
  assume_role_policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect    = "Allow"
      Principal = { AWS = [data.aws_caller_identity.current.account_id] }
      Action    = ["sts:AssumeRole"]
    }]
  })
}

resource "aws_kms_key" "reports" {
  deletion_window_in_days = 7
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect    = "Allow"
      Principal = { AWS = [data.aws_caller_identity.current.account_id] }
      Action    = ["kms:*"]
      Resource  = "*"
      }, {
      Effect    = "Allow"
      Principal = { AWS = [aws_iam_role.reader.arn, aws_iam_service_linked_role.autoscaling.arn] }
      Action    = ["kms:Decrypt"]
      Resource  = "*"
    }]
  })
}

resource "aws_kms_alias" "reports" {
  name          = "alias/reports"
  target_key_id = aws_kms_key.reports.key_id
}

resource "aws_s3_account_public_access_block" "all" {
  block_public_policy     = true
  restrict_public_buckets = true
}

resource "aws_s3_bucket" "reports" {
  bucket_prefix = "reports-"
  tags          = var.tags
}

resource "aws_s3_bucket_server_side_encryption_configuration" "reports" {
  bucket = aws_s3_bucket.reports.id
  rule {
    apply_server_side_encryption_by_default {
      sse_algorithm     = "aws:kms"
      kms_master_key_id = aws_kms_key.reports.arn
    }
  }
}

resource "aws_s3_bucket_policy" "reports" {
  bucket = aws_s3_bucket.reports.id
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect    = "Allow"
      Principal = { AWS = [aws_iam_role.reader.arn] }
      Action    = ["s3:GetObject"]
      Resource  = ["${aws_s3_bucket.reports.arn}/*"]
      Condition = { Bool = { "aws:SecureTransport" = true } }
    }]
  })
}
