# Usage: bash throttle.bash PID PERCENT
# Limits a Linux process to so many percent of a processor, like a cgroup but without root. Ends when its input does.
trap 'kill -CONT $1' EXIT
credit=0
while read -rt .05; [ $? -gt 128 ] && read -ra stat < "/proc/$1/stat"; do
  # Both are in hundredths of a second.
  used=$((stat[13] + stat[14]))
  now=$((${EPOCHREALTIME//[.,]/} / 10000))
  credit=$((credit + (now - ${then:-now}) * $2 - (used - ${before:-used}) * 100))
  credit=$((credit > 10 * $2 ? 10 * $2 : credit))
  then=$now before=$used
  if [ $credit -lt 0 ]; then kill -STOP "$1"; else kill -CONT "$1"; fi
done
