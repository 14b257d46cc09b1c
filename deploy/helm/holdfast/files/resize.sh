# Runs before an upgrade or a rollback, removes surplus shards, and gives each shard its new size. Kubernetes deletes
# surplus pods without asking, so their slots and members must have left by then.
#
# OLD_REPLICAS, OLD_WITNESSES and OLD_SHARDS describe what runs now; REPLICAS, WITNESSES and SHARDS what will.
# LEAVE_SECONDS is the time that a surplus member may take to send its clients away.
# STATEFUL_SETS lists the shards that will run, and DOMAIN is that of their pods. SURPLUS_SHARDS is the text of
# surplus-shards.mjs. Arguments go to each `holdfast` command.
set -eu

refuse() {
  echo "$1" >&2
  exit 1
}

# Argo CD runs this hook before the first installation too.
if [ -z "${OLD_REPLICAS:-}" ]; then
  echo 'Nothing is installed yet.'
  exit 0
fi

[ "$WITNESSES" = "$OLD_WITNESSES" ] ||
  refuse 'witness.enabled cannot be changed. Install a second release, and move the data there.'
[ "$OLD_SHARDS" -gt 0 ] || [ "$SHARDS" -eq 0 ] ||
  refuse 'shards cannot be raised from 0. Install a second release, and move the data there.'
[ "$SHARDS" -gt 0 ] || [ "$OLD_SHARDS" -eq 0 ] ||
  refuse 'shards cannot be lowered to 0, only to 1. Install a second release, and move the data there.'

# Asks the pods of the first shard, which stays, until one answers. Sets `to` and `found`.
find_surplus() {
  pod=0
  while [ "$pod" -lt "$OLD_REPLICAS" ]; do
    to="${STATEFUL_SETS%% *}-$pod.$DOMAIN:6379"
    found=$(holdfast shards list --to "$to" --json "$@" | node --input-type=module --eval "$SURPLUS_SHARDS") && return 0
    pod=$((pod + 1))
  done
  return 1
}

# Every step may be repeated, so an upgrade that has failed or timed out goes on where it was.
if [ "$SHARDS" -lt "$OLD_SHARDS" ]; then
  find_surplus "$@" || refuse 'The shards that have the slots could not be found. No pod was changed.'
  surplus=${found%:*}
  # Otherwise its name stays taken, and a later shard of that name never joins. Without --force this gives up no key.
  for shard in ${found#*:}; do
    holdfast shards forget "$shard" --to "$to" "$@" || refuse "Shard $shard could not be forgotten. No pod was changed."
  done
  # One drain for all, so that no slot moves to a shard that leaves too.
  [ -z "$surplus" ] || holdfast shards drain $surplus --to "$to" --apply "$@" ||
    refuse "The slots of $surplus could not be moved. No pod was changed."
  for shard in $surplus; do
    holdfast shards remove "$shard" --to "$to" "$@" || refuse "Shard $shard could not be removed. No pod was changed."
  done
fi

size=$((REPLICAS + WITNESSES))
staying=$((REPLICAS < OLD_REPLICAS ? REPLICAS : OLD_REPLICAS))
# An unchanged size is set too, since a failed upgrade may have left another. But it must not hold up an upgrade that
# repairs a cluster without a leader.
if [ "$REPLICAS" = "$OLD_REPLICAS" ]; then seconds=5; else seconds=$((60 + LEAVE_SECONDS)); fi

# Tries one pod after another, since any of them may be down.
resize() {
  pod=0
  while [ "$pod" -lt "$staying" ]; do
    holdfast resize "$size" --to "$set-$pod.$DOMAIN:6379" --wait-seconds "$seconds" "$@" && return 0
    pod=$((pod + 1))
  done
  return 1
}

left=$((OLD_SHARDS > 0 ? OLD_SHARDS : 1))
for set in $STATEFUL_SETS; do
  # The remaining shards are new, and will be founded with the right size.
  [ "$left" -gt 0 ] || break
  left=$((left - 1))
  resize "$@" && continue
  [ "$REPLICAS" = "$OLD_REPLICAS" ] || refuse "$set could not be resized to $size members. No pod was changed."
  echo "$set does not answer. Its size is to stay the same, so the upgrade goes on."
done
