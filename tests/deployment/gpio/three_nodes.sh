# Runs on the emulated Pi as /payload/run, and controls three nodes and their LED services. It reads
# lines "NUMBER VERB BOARD" from the console, and answers "control: exit code CODE for NUMBER.". Like
# systemd, it restarts an LED service that ends. The tests do not rely on its answers to know what an
# LED shows: they read that from the chip.
export PYTHONPATH=/payload PYTHONUNBUFFERED=1 GPIOZERO_PIN_FACTORY=lgpio
stty -echo

read -r restart_s <restart_s

start_node() { # start the daemon of board $1
    python3 -m raftpi node --config "/payload/pi$1.toml" >"/tmp/node$1.log" 2>&1 </dev/null &
    echo $! >"/run/node$1.pid"
}

keep_led() { # run the LED service of board $1, and restart it until `stop-led`
    mkdir -p "/run/led$1"
    rm -f "/run/led$1/stopped"
    while [ ! -e "/run/led$1/stopped" ]; do
        command=$(sed "s|/etc/raftpi/raftpi.toml|/payload/pi$1.toml|" led_command)
        LG_WD=/run/led$1 sh -c "exec $command" >>"/tmp/led$1.log" 2>&1 </dev/null &
        echo $! >"/run/led$1.pid"
        wait $!
        sleep "$restart_s"
    done
}

execute() { # $1: the verb, $2: the board
    case $1 in
    start-node) start_node "$2" ;;
    start-led) keep_led "$2" & ;;
    kill-node) kill -KILL "$(cat "/run/node$2.pid")" ;;
    stop-node) kill -TERM "$(cat "/run/node$2.pid")" ;;
    kill-led) kill -KILL "$(cat "/run/led$2.pid")" ;;
    stop-led)
        touch "/run/led$2/stopped"
        kill -TERM "$(cat "/run/led$2.pid")"
        ;;
    identify) python3 -m raftpi identify "pi$2" --for 8 --config "/payload/pi$2.toml" ;;
    start-dimmed-led)
        RAFTPI_LAMP_BRIGHTNESS_PERCENT=10 python3 -m raftpi.led --config "/payload/pi$2.toml" \
            >>"/tmp/led$2.log" 2>&1 &
        echo $! >"/run/led$2.pid"
        ;;
    self-test)
        # Not even root can use this name now, as if it were the pipe of another user's lgpio.
        mkdir -p /tmp/.lgd-nfy0
        python3 -m raftpi led --self-test --config "/payload/pi$2.toml" \
            >>"/tmp/led$2.log" 2>&1 &
        echo $! >"/run/led$2.pid"
        ;;
    logs)
        tail -n 12 /tmp/*.log
        cut -d ' ' -f 1 /proc/loadavg
        ;;
    *) echo "control: unknown verb: $1" ;;
    esac
}

echo "control: ready"
while read -r number verb board; do
    execute "$verb" "$board" </dev/null
    echo "control: exit code $? for $number."
done
