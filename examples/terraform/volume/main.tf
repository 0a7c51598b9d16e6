# An attached volume under a customer managed key, a snapshot of it, and a volume with default encryption.

terraform {
  required_providers {
    aws = {
      source  = "hashicorp/aws"
      version = "~> 6.46"
    }
  }
}

variable "size" {
  description = "The size of the volume in GiB. It can only grow."
  default     = 10
}

variable "instance_id" {
  description = "Lockholm has no instances, so any well-formed id names the machine that uses the volume."
  default     = "i-00000001"
}

provider "aws" {}

data "aws_availability_zones" "all" {}

resource "aws_kms_key" "disks" {
  deletion_window_in_days = 7
}

resource "aws_ebs_volume" "data" {
  availability_zone = data.aws_availability_zones.all.names[0]
  size              = var.size
  type              = "gp3"
  encrypted         = true
  kms_key_id        = aws_kms_key.disks.arn
  tags              = { Name = "data" }
}

# This volume is encrypted under the AWS managed key aws/ebs.
resource "aws_ebs_volume" "scratch" {
  availability_zone = data.aws_availability_zones.all.names[0]
  size              = 1
}

resource "aws_volume_attachment" "data" {
  volume_id   = aws_ebs_volume.data.id
  instance_id = var.instance_id
  device_name = "/dev/sdf"
}

resource "aws_ebs_snapshot" "first" {
  volume_id = aws_ebs_volume.data.id
}

output "volume_id" {
  value = aws_ebs_volume.data.id
}
