# A key whose data Terraform does not manage.
resource "aws_kms_key" "archive" {}

output "key" {
  value = aws_kms_key.archive.arn
}
