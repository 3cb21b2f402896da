# audit.sh DIR: in the output of tally, the counts of each key run from 1 without a gap or a duplicate.
cat "$1"/* | sort -k1,1 -k2,2n | awk '$2 != ++count[$1] {print "key " $1 ": " $2 " in place of " count[$1]; bad = 1; exit}
  END {exit bad || NR == 0}'
