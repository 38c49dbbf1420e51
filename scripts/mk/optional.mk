# optional.mk: finds the tools of the optional parts. `make` lists the parts that it left out, and
# COMPLETE=1 refuses to leave any out. An empty value, such as BPFTOOL=, leaves a part out.
ifeq ($(origin BPF_CLANG),undefined)
BPF_CLANG := $(shell CC='$(CC)' scripts/find-tool.sh clang)
endif
ifeq ($(origin BPFTOOL),undefined)
BPFTOOL := $(shell scripts/find-tool.sh bpftool)
endif
ifeq ($(origin SCDOC),undefined)
SCDOC := $(shell command -v scdoc)
endif
ifeq ($(origin PROTOC),undefined)
PROTOC := $(shell command -v protoc-gen-c >/dev/null && \
	$(CC) $(SYSROOT_FLAG) $(DEPS_CFLAGS) $(CPPFLAGS) $(CFLAGS) -M -include nghttp2/nghttp2ver.h \
		-include protobuf-c/protobuf-c.h -xc /dev/null >/dev/null 2>&1 && command -v protoc)
endif

LEFT_OUT := $(strip \
	$(if $(BPF_CLANG),,'the BPF programs, which need clang 18 or later') \
	$(if $(BPFTOOL),,'the BPF programs, which need bpftool') \
	$(if $(SCDOC),,'the manual pages, which need scdoc') \
	$(if $(PROTOC),,'the CSI driver, which needs protoc, protobuf-c and nghttp2'))
report_left_out = $(if $(LEFT_OUT),@printf 'left out: %s\n' $(LEFT_OUT))

ifeq ($(COMPLETE)$(if $(LEFT_OUT),+),1+)
.PHONY: refuse-incomplete
$(DEPS)/stamp-libs: | refuse-incomplete
refuse-incomplete:
	@printf 'a complete build cannot leave out %s\n' $(LEFT_OUT) >&2 && false
endif
