# The replicated kinds of scripts/database, which sources this file and shares its variables with it.
# shellcheck shell=bash disable=SC2034,SC2154

galera_library=/usr/lib/galera/libgalera_smm.so

install_replica() { install_postgresql; }
install_pgpool() { install_replica && install_missing pgpool:pgpool2; }
install_galera() { install_mariadb && install_missing "test -f $galera_library:galera-4"; }

start_replica() { launch_postgresql pg_basebackup --dbname="$1" --write-recovery-conf --checkpoint=fast; }

# These settings send the most to the standby: calls of set_config, queries with comments, and reads that follow a write.
start_pgpool() {
  local primary_port=${1##*:} standby_port=$port
  start_replica "$1"
  claim_port port
  cat >pgpool.conf <<END
backend_clustering_mode = streaming_replication
backend_hostname0 = '127.0.0.1'
backend_port0 = ${primary_port%/*}
backend_weight0 = 0
backend_hostname1 = '127.0.0.1'
backend_port1 = $standby_port
backend_weight1 = 1
load_balance_mode = on
write_function_list = 'nextval,setval'
allow_sql_comments = on
disable_load_balance_on_write = off
listen_addresses = '127.0.0.1'
port = $port
num_init_children = 8
sr_check_user = 'postgres'
pool_passwd = ''
pcp_listen_addresses = ''
socket_dir = '$dir'
unix_socket_directories = '$dir'
pcp_socket_dir = '$dir'
logdir = '$dir'
pid_file_name = '$dir/pgpool.pid'
END
  launch INT 'successfully started' pgpool -n -f "$dir/pgpool.conf" -F /dev/null
  url=postgresql://postgres@127.0.0.1:$port/postgres
}

# The second node starts from a copy of the first, which spares it rsync or mariabackup.
start_galera() {
  local group_port second_group_port first_url
  claim_port group_port
  write_state_transfer
  mkdir -p data/mysql
  start_galera_node data "$group_port" ''
  running=TERM:$! # the copy needs a clean shutdown
  stop_servers
  cp -R data second
  start_galera_node data "$group_port" ''
  first_url=$url
  claim_port port
  claim_port second_group_port
  start_galera_node second "$second_group_port" "127.0.0.1:$group_port"
  url="$first_url $url"
}

# start_galera_node DIRECTORY GROUP_PORT PEER
start_galera_node() {
  local transfer_port
  claim_port transfer_port
  ready='Synchronized with group' PATH=$PATH:$dir start_mariadb --datadir="$dir/$1" --binlog-format=ROW --innodb-autoinc-lock-mode=2 \
    --wsrep-on=ON --wsrep-provider="$galera_library" --wsrep-sst-method=position \
    --wsrep-node-address="127.0.0.1:$2" --wsrep-cluster-address="gcomm://$3" \
    --wsrep-provider-options="gmcast.listen_addr=tcp://127.0.0.1:$2;ist.recv_addr=127.0.0.1:$transfer_port;gcache.size=16M"
  await_log ': ready for connections' # MariaDB can hang if it gets SIGTERM before this line
}

# write_state_transfer writes the script that MariaDB runs on both nodes at a join. The donor only passes its position to the joiner.
write_state_transfer() {
  cat >wsrep_sst_position <<'END'
#!/bin/sh
position=$(dirname "$0")/position
while [ $# -gt 0 ] && [ "$1" != --gtid ]; do shift; done
if [ $# -gt 0 ]; then
  echo "$2 0" >"$position"
  printf 'continue\ndone %s\n' "$2"
else
  echo 'ready 127.0.0.1'
  while [ -e "$0" ] && [ ! -s "$position" ]; do sleep 0.1; done
  cat "$position"
fi
END
  chmod +x wsrep_sst_position
}
