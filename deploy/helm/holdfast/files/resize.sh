# Runs before an upgrade or a rollback, and gives each shard its new size. Kubernetes deletes surplus pods without asking,
# so their members must have left by then.
#
# OLD_REPLICAS, OLD_WITNESSES and OLD_SHARDS describe what runs now; REPLICAS, WITNESSES and SHARDS what will.
# LEAVE_SECONDS is the time that a surplus member may take to send its clients away.
# STATEFUL_SETS lists the shards that will run, and DOMAIN is that of their pods. Arguments go to `holdfast resize`.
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
[ "$SHARDS" -ge "$OLD_SHARDS" ] ||
  refuse "shards would go from $OLD_SHARDS to $SHARDS. Move all slots off the last shards, then run helm with --no-hooks and the same replicas."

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
