#!/bin/sh
# Creates the app's database in Debian's PostgreSQL, and prints its URL. Run it once, as root.
#
#   create-database.sh                   for an app on this machine
#   create-database.sh ADDRESS NETWORK   for apps in NETWORK, which reach this machine at ADDRESS
set -eu

if [ $# -gt 0 ]; then
  network=${2:?name the network of the servers, such as 10.0.0.0/24}
  echo "hostssl notes all $network scram-sha-256" | tee -a /etc/postgresql/*/main/pg_hba.conf >/dev/null
  pg_conftool set listen_addresses '*'
  systemctl restart postgresql
fi

# The owner of the data is separate from the login, so that two passwords can be valid at once.
password=$(openssl rand -hex 16)
runuser -l postgres -c 'psql --quiet --set=ON_ERROR_STOP=1' <<END
create role notes;
create database notes owner notes;
create user notes_1 password '$password' in role notes;
alter user notes_1 set role notes;
END
echo "postgresql://notes_1:$password@${1:-127.0.0.1}/notes"
