#!/bin/bash
# `isolate.sh COMMAND...` runs a daemon in namespaces of its own, for the network, mounts, processes and cgroups. So it
# has no route to the outside, and changes nothing of the machine. Prints the id of the process that makes them.
# Everything in the namespaces ends when the standard input closes, and therefore also when the tests are killed.
set -euo pipefail

if [ $$ = 1 ]; then
  hierarchies=$(grep -E '^\S+ /sys/fs/cgroup/\S+ cgroup2? ' /proc/mounts)
  mount -t sysfs sysfs /sys
  mount -t tmpfs tmpfs /sys/fs/cgroup
  while read -r _ at type options _; do
    mkdir "$at"
    mount -t "$type" -o "$options" "$type" "$at"
  done <<< "$hierarchies"

  # Docker writes to these three folders.
  mount -t tmpfs tmpfs /run
  for folder in /etc /opt; do
    mkdir -p "/run/changes$folder"/{upper,work}
    mount -t overlay overlay -o "lowerdir=$folder,upperdir=/run/changes$folder/upper,workdir=/run/changes$folder/work" $folder
  done

  # Docker asks this address for names that it does not know. It belongs to this network, and nothing listens there.
  ip link set lo up
  ip address add 10.255.0.1/32 dev lo
  rm -f /etc/resolv.conf
  echo 'nameserver 10.255.0.1' > /etc/resolv.conf

  "$@" >&2 &
  cat <&0 > /dev/null &
  wait -n
  exit
fi

groups=()
remove_groups() {
  for group in "${groups[@]}"; do
    # A cgroup is busy until the kernel has ended its last process.
    for _ in {1..100}; do find "$group" -depth -type d -delete 2> /dev/null && break || sleep 0.3; done
  done
}
trap remove_groups EXIT

# The new cgroups are below those of the caller, so that its limits hold for all containers.
while IFS=: read -r _ name path; do
  name=${name#name=}
  parent=/sys/fs/cgroup/${name:-unified}${path%/}
  group=$parent/meridian-tests-$$
  mkdir "$group"
  groups+=("$group")
  if [ "$name" = cpuset ]; then for file in cpuset.{cpus,mems}; do cat "$parent/$file" > "$group/$file"; done; fi
done < /proc/self/cgroup

(
  for group in "${groups[@]}"; do echo $BASHPID > "$group/cgroup.procs"; done
  echo $BASHPID
  exec unshare --net --mount --cgroup --pid --fork --kill-child --mount-proc bash "$0" "$@"
)
