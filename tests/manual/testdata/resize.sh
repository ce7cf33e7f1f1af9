# shellcheck shell=bash
# Five hosts for resize_test.go. Source it after hosts.sh, recovery.sh and changes.sh. Host 3 always runs a node, because their requests go there.

# share_secrets copies the secrets of host 1 to the others.
share_secrets() {
  local host
  copy_secrets
  for host in 4 5; do
    on 1 tar -C /etc -c ticketing | on "$host" tar -C /etc -x
  done
}

# has_members COUNT checks the number of live voters.
has_members() {
  local table
  table=$(on 3 env PEER_TOKEN_FILE=/etc/ticketing/peer-token ticketing members --peer 10.0.0.3)
  [ "$(grep -cE ' voter +(yes|no) +yes ' <<<"$table")" = "$1" ]
}

# choose_source FILE HOST... runs FILE on these hosts, and sets source_host to the one with the highest term and index.
choose_source() {
  local host term index
  for host in "${@:2}"; do
    run "$host" "$1" >"${lab:?}/report"
    term=$(sed -n 's/^term: *//p' "$lab/report")
    index=$(sed -n 's/^index: *//p' "$lab/report")
    echo "${term:?} ${index:?} $host"
  done >"${lab:?}/sources"
  source_host=$(sort -k1,1n -k2,2n "$lab/sources" | tail -n 1 | cut -d ' ' -f 3)
}

# fetch_source copies the source to /var/backups/source on host 3.
fetch_source() {
  on 3 rm -rf /var/backups/source
  on 3 mkdir /var/backups/source
  on "$source_host" tar -C /var/lib/ticketing.old -cS . | on 3 tar -C /var/backups/source -x
}

add_host 4
add_host 5
add_service_user 3
