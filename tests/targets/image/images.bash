# Builds container images from Debian's packages with umoci, and a target file that runs in them.
# shellcheck shell=bash disable=SC2154 # lib.sh sets unpacked
export XDG_CACHE_HOME=$PWD/cache

add_layer() { # image, folder
    tar -C "$2" -cf layer.tar . && umoci raw add-layer --image "$1" layer.tar
}

# Makes the OCI folder $1 with BusyBox. Its entry point serves the folder that it is given, and /etc/version has $2.
make_image() {
    mkdir -p base/{bin,etc,srv}
    cp "$(PATH=$unpacked/usr/bin:$PATH command -v busybox)" base/bin # an installed one may need libraries
    for name in sh cat id ls httpd hostname; do ln -sf busybox "base/bin/$name"; done
    echo 'store:x:1234:1234::/srv:/bin/sh' >base/etc/passwd
    echo "$2" >base/etc/version
    cat >base/bin/start <<'END'
#!/bin/sh
echo "version $(cat /etc/version) as $(id -u) in $PWD with $GREETING, $HOME and [${OUTSIDE:-}]"
exec httpd -f -p 8080 -h "$1"
END
    chmod +x base/bin/start
    umoci init --layout "$1" && umoci new --image "$1:v" && add_layer "$1:v" base
    umoci config --image "$1:v" --config.entrypoint start --config.cmd /etc --config.env GREETING=hello \
        --config.user store --config.workingdir /srv --config.exposedports 8080/tcp --config.volume /srv
}

cat >store.lua <<'END'
local function get(node) return http.connect("http://" .. node.address .. ":8080"):get("/version") end
return {
  doc = "a server in an image", image = "one",
  settings = { command = "none" },
  node = function() return {} end,
  ready = function(_, node) return get(node) == 200 end,
  setup = function(cluster)
    if cluster.settings.command == "none" then return end
    print(select(2, process.run({ "sh", "-c", cluster.settings.command }, { node = 1 })))
  end,
  leader = function() return 1 end,
  open = function(_, node) return node end,
  operations = { read = function(node) return get(node) == 200 and ok(nil) or fail("no answer") end },
}
END
cat >s.lua <<'END'
local to = param("to", "")
return {
  nodes = 1, time = to == "" and 0.5 or 3, min_ops = 1, workload = register { rate = 20, mix = { read = 1 } },
  nemesis = to ~= "" and operator.upgrade { to = to, after = 0.2, down = 0.1, pause = 0.1 } or nil,
}
END
