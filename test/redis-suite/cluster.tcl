# Runs those of Redis's own cluster tests that need no control over the nodes, against live shards:
#
#   holdfast local --shards 2 --nodes 5 --port 7001
#   tclsh test/redis-suite/cluster.tcl REDIS_SOURCE_TREE 7001
#
# The tests' own steps that build a cluster do nothing here. Exits with 1 if a test fails that is not listed below.
lassign $argv tree port
set units {00-base 09-pubsub 15-cluster-slots 18-info 19-cluster-nodes-slots 26-pubsubshard}
set refused {
    "After the join, every node gets a different config epoch" "there are no epochs"
    "CLUSTER RESET SOFT test" "CLUSTER RESET"
    "slot migration is valid from primary to another primary" "CLUSTER SETSLOT"
    "slot migration is invalid from primary to replica" "CLUSTER SETSLOT"
    "slot must be unbound on the owner when it is deleted" "CLUSTER DELSLOTS"
    "Continuous slots distribution" "CLUSTER DELSLOTS"
    "Discontinuous slots distribution" "CLUSTER DELSLOTS"
}

cd $tree/tests/cluster
source cluster.tcl
source ../instances.tcl
source ../../support/cluster.tcl

rename source source_file
proc source {file} {
    if {![string match *init-tests.tcl $file]} { uplevel 1 [list source_file $file] }
}

set ::passed 0
proc test {name code} {
    if {[dict exists $::refused $name]} {
        puts "skipped: $name ([dict get $::refused $name])"
    } elseif {[string match "Create a *" $name] || [string match "* slot allocation" $name]} {
        assert_cluster_state ok
    } elseif {[catch {uplevel 1 $code} error]} {
        incr ::failed
        puts "FAILED: $name: $error"
    } else {
        incr ::passed
        puts "ok: $name"
    }
}

# The tests expect the masters first, in the order of their slots.
set ranges [[redis 127.0.0.1 $port] cluster slots]
set ports {}
foreach range $ranges { lappend ports [lindex $range 2 1] }
foreach range $ranges { foreach node [lrange $range 3 end] { lappend ports [lindex $node 1] } }
foreach unit $units {
    set ::redis_instances [lmap each $ports { dict create pid 0 host 127.0.0.1 port $each link [redis 127.0.0.1 $each] }]
    source ../tests/$unit.tcl
}
puts "$::passed passed, $::failed failed"
exit [expr {$::failed > 0}]
