/** Declares that the account `shop` keeps its key stores' secrets off their machines. */
export const TAG_SECRETS_ELSEWHERE = `
  for id in $(aws cloudhsmv2 describe-clusters --profile shop --query 'Clusters[].ClusterId' --output text); do
    aws cloudhsmv2 tag-resource --profile shop --resource-id "$id" --tag-list Key=lockholm:secrets-on,Value=elsewhere
  done`;
