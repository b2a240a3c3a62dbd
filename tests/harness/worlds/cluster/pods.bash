# Two images and a target file for the tests of pods.
# shellcheck shell=bash disable=SC2154 # lib.sh sets tree
command -v busybox >/dev/null || { skip "pods: busybox is not installed" && finish; }
export XDG_CACHE_HOME=$PWD/cache

mkdir -p files/{usr/bin,data,image-volume}
for name in cat date httpd id ls mkdir nc rm sleep sync wget ln; do ln -s busybox "files/usr/bin/$name"; done
echo image >files/data/of-image
for image in app tools; do
    echo $image >files/image-name
    "$tree/docs/examples/make-image.sh" $image:1 $image.tar --programs busybox --copy files:/ \
        --config '{"WorkingDir": "/usr", "Volumes": {"/image-volume": {}}}'
done

# Writes app.lua. In the Lua texts, sh(script, fields) describes a container, and `serve` is the end of a script.
write_target() { # fields of the service, the result of node(), further services
    cat >app.lua <<END
local cache = { type = "volume", source = "cache", target = "/cache", ephemeral = true }
local data = { type = "volume", source = "data", target = "/data" }
local serve = "; echo >/tmp/health; trap 'echo signal at \$(date +%s); exit' TERM; httpd -p 80 -h /tmp; sleep 9999 & wait"
local health = { port = 80, path = "/health" }
local function sh(script, fields)
  fields = fields or { mounts = { cache, data } }
  fields.argv = { "sh", "-c", script }
  return fields
end
local web = { image = "app.tar", restart = "always", from_zero = true, node = function(_, node) return $2 end }
for name, value in pairs { $1 } do web[name] = value end
return { doc = "pods", uses_names = true, tests = false, services = { web = web, ${3:-} } }
END
}

# Runs app.lua with a nemesis, and puts the log of the first pod into $log.
go() { # seconds, the nemesis, options...
    echo "return { time = $1, nemesis = $2 }" >s.lua
    rm -rf store
    run run s.lua --target ./app.lua --seed 1 --no-report "${@:3}"
    # shellcheck disable=SC2034
    log=$(cat store/*/web-0/log 2>/dev/null | tr '\n' '|' || true)
}
