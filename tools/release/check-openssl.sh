#!/bin/bash
# check-openssl.sh NODE_VERSION...: compares the OpenSSL in each version of Node with OpenSSL's security
# advisories. Run it in the root of the project. See docs/internals/releasing.md, "The bundled OpenSSL".
#
# The version of OpenSSL is the member `openssl` in Node's release index. The advisories are the CVE records
# (CVE JSON 5) in the folder secjson/ of OpenSSL's repository release-metadata, from which OpenSSL generates
# its page of vulnerabilities. The exit code is:
#   0  No advisory applies, or no release of Node has the fix yet and SECURITY.md accepts the advisory
#      with a line that begins with "- CVE-ID:".
#   1  Another advisory applies.
#   2  The comparison could not be made.
#
# The variables RELEASE_*_URL replace the download locations, for tests and mirrors.
set -Eeuo pipefail

dist=${RELEASE_NODE_DIST_URL:-https://nodejs.org/dist}
advisories=${RELEASE_OPENSSL_ADVISORIES_URL:-https://github.com/openssl/release-metadata/archive/main.tar.gz}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

not_checked() {
  echo "OpenSSL is not checked: $1" >&2
  exit 2
}
trap 'not_checked "line $LINENO of $0 failed."' ERR

download() {
  curl --fail --silent --show-error --location --proto-redir =https --max-time 30 --output "$work/$2" "$1" ||
    not_checked "cannot download $1."
}

# Runs a jq filter on the list of advisories. The filter can use $node, $openssl and the functions below.
query() {
  jq --raw-output --arg node "$node" --arg openssl "$openssl" --slurpfile index "$work/index.json" '
    def numbers: [scan("[0-9]+") | tonumber];
    # A range that begins at its own fix is a typing error, as in CVE-2023-2650. It stands for the branch.
    def ranges:
      .containers.cna.affected[].versions[] | select(.status == "affected")
      | if .version == .lessThan then .version |= sub("[0-9]+$"; "0") else . end;
    # CVE records can also have wildcards, defaults and changes of status, which `covers` would read as "not
    # affected". So each range must be plain, unless it has only versions from before OpenSSL 3.
    def is_plain:
      def is_release: test("^[0-9]+[.][0-9]+[.][0-9]+$");
      (.lessThan // .lessThanOrEqual // .version) as $limit
      | all(.version, $limit; test("^(fips-)?[01][.][0-9a-z.-]+$"))
        or ((.status | IN("affected", "unaffected")) and .changes == null and (.version | is_release)
          and ($limit == "*" or (($limit | is_release) and (.version | numbers) <= ($limit | numbers))));
    def is_understood:
      any(ranges; true)
      and all(.containers.cna.affected[]; .defaultStatus == "unaffected" and all(.versions[]; is_plain));
    # A limit of "*" has no numbers, and means that no version has the fix.
    def covers($version):
      (.version | numbers) as $first | (.lessThan // .lessThanOrEqual // .version | numbers) as $limit
      | $first <= $version and ($limit == [] or $version < $limit or ($version == $limit and .lessThan == null));
    def affects($version): any(ranges; covers($version | numbers));
    def later_nodes:
      [$index[0][] | select(.version | numbers | .[0] == ($node | numbers)[0] and . > ($node | numbers))]
      | sort_by(.version | numbers)[];
    '"$1" "$work/advisories.json"
}

# Prints the advisories that apply to $openssl, and sets $status to 1 if one of them must stop a release.
report() {
  local unclear found newest id severity fixed_in fixed_node problem
  unclear=$(query 'map(select(is_understood | not) | .cveMetadata.cveId // "a record") | join(", ")')
  [ -z "$unclear" ] || not_checked "cannot interpret the affected versions of $unclear."
  [ "$(query 'any(.[] | ranges; (.version | numbers)[:2] == ($openssl | numbers)[:2])')" = true ] ||
    not_checked "the advisories do not cover the branch of OpenSSL $openssl."
  found=$(query '
    .[] | select(affects($openssl)) | . as $advisory
    | [.cveMetadata.cveId,
       .containers.cna.metrics[0].other.content.text // "unrated",
       first(ranges | select(covers($openssl | numbers))).lessThan // "*",
       first(later_nodes | select(.openssl as $later | $advisory | affects($later) | not)).version // ""]
    | join("|")')
  if [ -z "$found" ]; then
    newest=$(query 'map(.containers.cna.datePublic[:10]) | max')
    echo "Node $node has OpenSSL $openssl, to which no advisory applies. The newest advisory is of $newest."
    return
  fi
  while IFS='|' read -r id severity fixed_in fixed_node; do
    problem="Node $node has OpenSSL $openssl, which is affected by $id ($severity)."
    [ "$fixed_in" = '*' ] || problem+=" OpenSSL $fixed_in fixes it."
    if [ -n "$fixed_node" ]; then
      echo "$problem Update Node to ${fixed_node#v} or later." >&2
      status=1
    elif grep -qs "^- $id:" SECURITY.md; then
      echo "$problem No release of Node has the fix yet, and SECURITY.md names the advisory."
    else
      echo "$problem No release of Node has the fix yet. Wait for one, or describe the advisory in" \
        "SECURITY.md: see docs/internals/releasing.md#the-bundled-openssl." >&2
      status=1
    fi
  done <<< "$found"
}

[ $# -gt 0 ] || not_checked "name a version of Node."
download "$dist/index.json" index.json
download "$advisories" advisories.tar.gz
mkdir "$work/metadata"
tar -xzf "$work/advisories.tar.gz" --strip-components 1 -C "$work/metadata" &&
  jq --slurp . "$work"/metadata/secjson/CVE-*.json > "$work/advisories.json" ||
  not_checked "$advisories has no readable advisories."
for record in "$work"/metadata/secjson/CVE-*.json; do
  [ -s "$record" ] || not_checked "the advisory ${record##*/} is empty."
done
for id in $(grep -soE '^- CVE-[0-9-]+:' SECURITY.md | grep -oE 'CVE-[0-9-]+' || true); do
  [ -f "$work/metadata/secjson/$id.json" ] ||
    not_checked "$advisories lacks $id, which SECURITY.md lists, so it may be outdated."
done
status=0
for node in $(printf '%s\n' "$@" | sort --unique); do
  openssl=$(jq --raw-output --arg node "v$node" '.[] | select(.version == $node) | .openssl // ""' \
    "$work/index.json")
  [ -n "$openssl" ] || not_checked "Node's release index does not give the OpenSSL of Node $node."
  report
done
exit "$status"
