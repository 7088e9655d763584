#!/bin/sh
# Run targets of the Makefile in turn, and print the time of each. Go on after a failure, and fail
# at the end.
#
#   scripts/parts.sh TARGET[+TARGET]...
#
# Two targets with + between them run side by side. The output of the second is shown afterwards.
set -eu

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
trap 'exit 130' INT

# Print a row of the table: NAME RESULT START_S.
row() {
    took_s=$(($(date +%s) - $3))
    printf '%-30s %s %3d min %02d s\n' "$1" "$2" $((took_s / 60)) $((took_s % 60))
}

run() {
    echo "== make $1"
    start_s=$(date +%s)
    make "$1" </dev/null && result=passed || result=FAILED
    row "$1" $result "$start_s" | tee -a "$scratch/table"
}

first_start_s=$(date +%s)
for part in "$@"; do
    case $part in
        *+*)
            # A pipeline, because Ctrl-C does not reach a job in the background.
            run "${part#*+}" >"$scratch/output" 2>&1 | run "${part%+*}"
            cat "$scratch/output"
            ;;
        *) run "$part" ;;
    esac
done

echo '== times'
cat "$scratch/table"
grep -q FAILED "$scratch/table" && result=FAILED || result=passed
row 'in all' $result "$first_start_s"
[ $result = passed ]
