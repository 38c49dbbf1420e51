# csi.mk: the Kubernetes driver (tools/csi) and its image; see docs/guide/kubernetes.md.
.PHONY: image

CSI := $(O)/bin/claudefs-csi
CSI_PROTOS := $(patsubst tools/csi/%.proto,%,$(if $(PROTOC),$(wildcard tools/csi/*.proto)))
CSI_HEADERS := $(CSI_PROTOS:%=$(B)/proto/%.pb-c.h)
CSI_MESSAGES := $(CSI_PROTOS:%=$(O)/obj/proto/%.o)
CSI_OBJECTS := $(if $(PROTOC),$(call obj,$(call find_c,tools/csi)))
CSI_LIBS := -lnghttp2 -lprotobuf-c
CPPFLAGS_ALL += -isystem $(B)/proto
OBJECTS += $(CSI_OBJECTS)
-include $(CSI_OBJECTS:.o=.d)
.SECONDARY: $(CSI_HEADERS:.h=.c)

$(B)/proto/%.pb-c.c $(B)/proto/%.pb-c.h: tools/csi/%.proto
	$(call say,PROTO,$<)
	$(Q)mkdir -p $(@D) && $(PROTOC) -Itools/csi -I/usr/include --c_out=$(@D) $<
$(CSI_MESSAGES): $(O)/obj/proto/%.o: $(B)/proto/%.pb-c.c
	$(Q)mkdir -p $(@D) && $(CC) $(CPPFLAGS_ALL) $(CFLAGS_ALL) -c $< -o $@
$(CSI_OBJECTS) $(call obj,selftests/fuzz/fuzz_csi.c) check-clang: $(CSI_HEADERS)

$(CSI): private LDLIBS_ALL += $(SHARED_LIB) $(CSI_LIBS) -Wl,-rpath,'$$ORIGIN/../lib'
$(CSI): $(call obj,tools/claudefs/volume/call.c tools/claudefs/volume/claim.c)
$(CSI): $(CSI_OBJECTS) $(CSI_MESSAGES) $(LIB_client) $(LIB_user) $(O)/lib/libclaudefs.so.1
	$(call say,LD,$@)
	$(call link)
all: $(if $(and $(PROGRAMS),$(CSI_OBJECTS)),$(CSI))

$(O)/selftests/fuzz/fuzz_csi: $(call obj,tools/csi/check.c $(wildcard tools/csi/grpc/*.c)) $(CSI_MESSAGES)
$(O)/selftests/fuzz/fuzz_csi: private LDLIBS_ALL += $(CSI_LIBS)

image: $(CLI) $(CSI)				## the CSI driver's OCI image, as build/claudefs-csi.tar
	@scripts/image.sh $(B)/claudefs-csi.tar localhost/claudefs-csi:$(LIB_VERSION) $^
