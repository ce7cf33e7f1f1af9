# shellcheck shell=bash
# Functions for the Secrets of the chart, which docs/KUBERNETES.md uses. Load them with:
#
#   . deploy/secrets.sh
#
# They work in kubectl's current namespace. If the StatefulSet is not named ticketing, first set the variable statefulset.

ticketing_name=${statefulset:-ticketing}
ticketing_gates=$ticketing_name-gate,$ticketing_name-gate-reserved

# get_secret SECRET KEY prints a value.
get_secret() {
  local value
  # If the key is missing, kubectl prints the whole Secret.
  if ! value=$(kubectl get secret "${1:?}" -o "go-template={{index .data \"${2:?}\" | base64decode}}"); then
    echo "get_secret: cannot read the key $2 of the Secret $1; check both names" >&2
    return 1
  fi
  printf %s "$value"
}

# set_secret SECRET KEY VALUE stores a value, and delivers it. It refuses a blank one.
set_secret() {
  local encoded
  if [[ ${3-} != *[![:space:]]* ]]; then
    echo "set_secret: the value is missing, so nothing was changed" >&2
    return 1
  fi
  encoded=$(printf %s "$3" | openssl base64 -A) &&
    printf '{"data": {"%s": "%s"}}' "$2" "$encoded" | kubectl patch secret "$1" --patch-file /dev/stdin &&
    deliver
}

# deliver annotates the pods. Kubernetes otherwise takes a minute or two to update their files.
deliver() {
  for _ in 1 2 3; do # kubectl fails if a pod that is shutting down goes away meanwhile
    if kubectl annotate pod -l "app in ($ticketing_name,$ticketing_gates)" --overwrite "ticketing/rotated=$(date +%s)"; then
      sleep 15
      return
    fi
  done
  echo "deliver: the Secret is stored, but some pods may lack it; run deliver again, and then the remaining steps" >&2
  return 1
}

# restart_gates returns once all gates have been replaced.
restart_gates() {
  kubectl rollout restart deployment -l "app in ($ticketing_gates)" &&
    kubectl rollout status deployment -l "app in ($ticketing_gates)"
}
